/** The defaults and validation of Kubernetes' older volume sources, in a Pod's volume or a PersistentVolume's spec. */
import { anyValue, type Rule, rules } from '../field-rules.ts';
import { among, between, dnsLabel, exactlyOne, keys, matching, maxLength } from '../value-rules.ts';
import type { LegacySources } from './legacy-volume-messages.ts';

const defaults: Readonly<Record<string, object>> = {
  azureDisk: { cachingMode: 'ReadWrite', fsType: 'ext4', kind: 'Shared', readOnly: false },
  iscsi: { iscsiInterface: 'default' },
  rbd: { pool: 'rbd', user: 'admin', keyring: '/etc/ceph/keyring' },
  scaleIO: { storageMode: 'ThinProvisioned', fsType: 'xfs' },
};

/** Fills in the defaults of the source in `holder`, in place. */
export function defaultLegacySource(holder: Record<string, unknown>): void {
  for (const [name, values] of Object.entries(defaults))
    if (holder[name]) holder[name] = { ...values, ...holder[name] };
}

const byte = between(0, 255);
const iscsiName = matching(
  /^(?=iqn).*iqn\.\d{4}-\d{2}\.[A-Za-z0-9.-]+:[^,;*&$|\s]+$|^eui.[A-Za-z0-9]{16}$|^naa.[A-Za-z0-9]{32}$/,
  'an iSCSI name that starts with iqn, eui or naa',
);

function fibreChannelProblems({
  targetWWNs,
  wwids,
  lun,
}: {
  targetWWNs?: string[];
  wwids?: string[];
  lun?: number;
}) {
  const hasTargets = Boolean(targetWWNs?.length);
  return {
    targetWWNs:
      hasTargets === Boolean(wwids?.length) && 'must specify either targetWWNs or wwids, but not both',
    lun: hasTargets && (lun === undefined ? 'Required value: with targetWWNs' : byte(lun)),
  };
}

function diskUriProblem({ diskURI = '', kind }: { diskURI?: string; kind?: string }) {
  const start = kind === 'Managed' ? '/subscriptions/' : 'https://';
  return { diskURI: !diskURI.startsWith(start) && `must start with ${start}` };
}

/** Returns the validation of the sources. Only the references of a PersistentVolume have a namespace. */
export function legacySourceCauses(place: 'inline' | 'persistent'): Rule {
  const secretRef: Rule<{ name: string; namespace?: string }> = {
    'name!': anyValue,
    ...(place === 'persistent' && { 'namespace!': anyValue }),
  };
  return rules<LegacySources>({
    awsElasticBlockStore: { 'volumeID!': anyValue, partition: byte },
    azureDisk: [
      diskUriProblem,
      {
        'diskName!': anyValue,
        cachingMode: among('None', 'ReadOnly', 'ReadWrite'),
        kind: among('Dedicated', 'Managed', 'Shared'),
      },
    ],
    azureFile: {
      'secretName!': anyValue,
      'shareName!': anyValue,
      secretNamespace: matching(/./, 'a namespace'),
    },
    cephfs: { 'monitors!': anyValue },
    cinder: { 'volumeID!': anyValue, secretRef },
    fc: fibreChannelProblems,
    flexVolume: {
      'driver!': anyValue,
      options: keys(
        (key: string) => /^(?:[^/]*\.)?(?:kubernetes|k8s)\.io(?:\/|$)/i.test(key) && 'is reserved',
      ),
    },
    flocker: [
      exactlyOne('datasetName', 'datasetUUID'),
      { datasetName: matching(/^[^/]*$/, "a name without '/'") },
    ],
    gcePersistentDisk: { 'pdName!': anyValue, partition: byte },
    glusterfs: { 'endpoints!': anyValue, 'path!': anyValue, endpointsNamespace: dnsLabel },
    iscsi: [
      {
        'targetPortal!': anyValue,
        'iqn!': (name: string) => maxLength(223)(name) || iscsiName(name),
        initiatorName: (name: string) => maxLength(223)(name) || iscsiName(name),
        lun: byte,
        secretRef: place === 'persistent' ? { 'name!': anyValue } : anyValue,
      },
      (source: Record<string, unknown>) => ({
        secretRef:
          Boolean(source['chapAuthDiscovery'] || source['chapAuthSession']) &&
          !source['secretRef'] &&
          'Required value: for CHAP authentication',
      }),
    ],
    photonPersistentDisk: { 'pdID!': anyValue },
    portworxVolume: { 'volumeID!': anyValue },
    quobyte: {
      'registry!': (list: string) =>
        !list.split(',').every((one) => one.includes(':')) && 'must list host:port pairs',
      'volume!': anyValue,
      tenant: maxLength(64),
    },
    rbd: { 'monitors!': anyValue, 'image!': anyValue },
    scaleIO: { 'gateway!': anyValue, 'system!': anyValue, 'volumeName!': anyValue },
    storageos: { 'volumeName!': dnsLabel, volumeNamespace: dnsLabel, secretRef },
    vsphereVolume: { 'volumePath!': anyValue },
  });
}
