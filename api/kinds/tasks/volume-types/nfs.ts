/** The `nfs` volume type: an export of an NFS server, which the node mounts. */

import type { Cause } from '../../../meta/api-error.ts';
import type { SchemaParts } from './schema-parts.ts';
import { defineVolumeType, immutableCauses } from './volume-type.ts';

const messages = ['NFSVolumeSource: 1 server+, 2 path+, 3 readOnly flag?'] as const;

const nfsShape = ({ describedObject, flag, optional, text }: SchemaParts, description: string) =>
  describedObject(description, {
    server: text('The host name or IP address of the NFS server. The node resolves the name.'),
    path: text('The path that the server exports.'),
    readOnly: optional(flag('If true, the volume is read-only in all containers.')),
  });

export const nfs = defineVolumeType({
  inline: {
    schema: (parts) =>
      nfsShape(
        parts,
        'An NFS export that the node mounts. The namespace must have the Pod Security level privileged.',
      ),
    protobuf: { field: 7, messages },
    validate: (source, path) => nfsCauses(source, path),
    // The node mounts as root from its own address, so a task could reach every export that is open to the node.
    podSecurity: {
      level: 'privileged',
      advice: 'ask an administrator for an nfs PersistentVolume, and use it through a persistentVolumeClaim',
      mayMountOverProcAndSys: false,
    },
    references: () => [],
    describe: () => 'nfs',
    needsNodeSupport: true,
  },
  persistent: {
    schema: (parts) => nfsShape(parts, 'An NFS export that the nodes mount.'),
    protobuf: { field: 5, messages },
    validate(spec, old) {
      const { source, mountOptions = [] } = spec;
      const changes = old ? immutableCauses('nfs', source, old.source) : [];
      if (!source) return changes;
      return [
        ...changes,
        ...nfsCauses(source, 'spec.nfs'),
        ...nfsOptionCauses(mountOptions, 'spec.mountOptions'),
      ];
    },
    pathOnNode: () => undefined,
    usesMountOptions: true,
    nodeSecrets: () => [],
    nodeReadsClaim: false,
  },
});

export interface NfsSource {
  server: string;
  path: string;
  readOnly?: boolean;
}

/** Returns the server without the brackets that may surround an IPv6 address. */
export function nfsHostOf(server: string): string {
  return server.replace(/^\[(.*)\]$/, '$1');
}

/**
 * Validates an NFS source. The server and path become an argument of mount.nfs, so they must not look like an
 * option or another server.
 */
export function nfsCauses({ server, path }: Record<string, unknown>, field: string): Cause[] {
  const causes: Cause[] = [];
  const host = typeof server === 'string' ? nfsHostOf(server) : '';
  const isIpv6 = /^[0-9a-f:.]+$/i.test(host) && URL.canParse(`http://[${host}]`);
  if (!/^[a-z0-9][a-z0-9._-]{0,252}$/i.test(host) && !isIpv6)
    causes.push({
      field: `${field}.server`,
      message: 'must be a host name or an IP address, without a port',
    });
  if (typeof path !== 'string' || !/^\/\P{Cc}*$/u.test(path))
    causes.push({ field: `${field}.path`, message: 'must be an absolute path' });
  return causes;
}

/** With these options, the mount command can succeed although nothing is mounted. */
const refusedOptions = ['bg', 'bind', 'rbind', 'move', 'remount'];

export function nfsOptionCauses(options: readonly string[], field: string): Cause[] {
  return options.flatMap((entry, index) =>
    entry
      .split(',')
      .filter((option) => refusedOptions.includes(option.trim()))
      .map((option) => ({ field: `${field}[${index}]`, message: `the option ${option} is not supported` })),
  );
}
