/** Schemas and validation for a task's volumes. */

import type { Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import {
  configKeyError,
  csiDriverNameError,
  dnsLabelError,
  dnsSubdomainError,
  isPlainPath,
  isRelativePath,
} from '../../meta/names.ts';
import { parseQuantity } from '../../meta/quantity.ts';
import { forbidden, objectNameCauses, requiredValue } from '../causes.ts';
import {
  closedObject,
  count,
  flag,
  list,
  objectMetaShape,
  oneOf,
  optional,
  quantity,
  stringMap,
  text,
  withDefault,
} from '../shapes.ts';
import { claimSpecCauses, claimSpecShape } from './claim-spec.ts';
import { parseReference } from './image-reference.ts';
import { nfsCauses } from './nfs-source.ts';
import { certificateFiles, credentialFields } from './projected-credentials.ts';
import { type DownwardItem, downwardItemsShape, validateDownwardItems } from './task-downward.ts';

const fileMode = (description: string) => count(description, { maximum: 0o777 });

const itemsField = {
  items: optional(
    list(
      closedObject({
        key: text('The key whose value is written to the file.'),
        path: text('The path of the file for this key, relative to the mount point.'),
        mode: optional(fileMode('The permission bits of the file. Defaults to defaultMode.')),
      }),
      'The keys to project, and the path of each. If unset, every key becomes a file of the same name.',
    ),
  ),
};
const modeField = { defaultMode: withDefault(fileMode('The default permission bits of the files.'), 0o644) };
const optionalField = {
  optional: optional(
    flag('If true, the task starts even if the object or one of the listed keys does not exist.'),
  ),
};
const projectionFields = { ...itemsField, ...modeField, ...optionalField };

export const hostPathTypes = [
  '',
  'Directory',
  'DirectoryOrCreate',
  'File',
  'FileOrCreate',
  'Socket',
  'CharDevice',
  'BlockDevice',
] as const;
export type HostPathType = (typeof hostPathTypes)[number];

const projectedObject = (description: string) =>
  optional(
    closedObject(
      { name: text('The name of the ConfigMap or Secret.'), ...itemsField, ...optionalField },
      { description },
    ),
  );

const projectedSourceShape = closedObject({
  configMap: projectedObject('Projects the keys of a ConfigMap as files.'),
  secret: projectedObject('Projects the keys of a Secret as files.'),
  downwardAPI: optional(
    closedObject(
      { items: optional(downwardItemsShape) },
      { description: 'Projects fields and resources of the task as files (the downward API).' },
    ),
  ),
  ...credentialFields,
});

export const volumeShape = closedObject({
  name: text('The name of the volume. Must be a DNS label and unique within the task.'),
  emptyDir: optional(
    closedObject(
      {
        medium: optional(
          oneOf(
            ['', 'Memory'],
            'The storage medium. If set to Memory, the volume is a tmpfs, and its files count against the memory of the container that writes them.',
          ),
        ),
        sizeLimit: optional(
          quantity(
            'The maximum size of the volume. If a disk-backed volume grows beyond this size, the task is evicted. 0 means no limit.',
          ),
        ),
      },
      {
        description:
          'A temporary directory that is initially empty and exists for as long as the task does on its node.',
      },
    ),
  ),
  hostPath: optional(
    closedObject(
      {
        path: text(
          "The absolute path on the node. The namespace must have the Pod Security level privileged. The node agent's --allow-host-path flag can restrict the path.",
        ),
        type: optional(
          oneOf(
            hostPathTypes,
            'The type of file that must exist at the path. DirectoryOrCreate and FileOrCreate create an empty one if it is missing, provided that the node allows tasks to write there. Without a type, a missing path is created as a directory.',
          ),
        ),
      },
      { description: "A file or directory from the node's filesystem." },
    ),
  ),
  configMap: optional(
    closedObject(
      { name: text('The name of the ConfigMap.'), ...projectionFields },
      {
        description:
          'A read-only volume with a file for each key of a ConfigMap. The files are updated when the ConfigMap changes.',
      },
    ),
  ),
  secret: optional(
    closedObject(
      { secretName: text('The name of the Secret.'), ...projectionFields },
      {
        description:
          'A read-only, memory-backed volume with a file for each key of a Secret. The files are updated when the Secret changes.',
      },
    ),
  ),
  downwardAPI: optional(
    closedObject(
      { items: optional(downwardItemsShape), ...modeField },
      {
        description:
          'A read-only volume that exposes fields and resources of the task as files. The files are updated when the task changes.',
      },
    ),
  ),
  persistentVolumeClaim: optional(
    closedObject(
      {
        claimName: text('The name of a PersistentVolumeClaim in the same namespace.'),
        readOnly: optional(flag('If true, the volume is read-only in all containers.')),
      },
      {
        description:
          'A persistent volume that outlives the task. The task is scheduled on a node that has the volume.',
      },
    ),
  ),
  persistentVolume: optional(
    closedObject(
      {
        name: text("The name of a PersistentVolume that the task's node can mount."),
        readOnly: optional(flag('If true, the volume is read-only in all containers.')),
        pointInTime: optional(
          flag(
            'If true, the task gets a read-only view of the files as they were at one moment. The agent briefly pauses the tasks that write to the volume. A volume that is not on the disk of one node has no such view, and the task sees its current files.',
          ),
        ),
      },
      {
        description:
          'A PersistentVolume of any namespace, mounted without its claim. Gantry uses this to copy and back up volumes. Only tasks in kube-system may use it.',
      },
    ),
  ),
  ephemeral: optional(
    closedObject(
      {
        volumeClaimTemplate: closedObject(
          { metadata: optional(objectMetaShape), spec: claimSpecShape },
          { description: 'The labels, annotations and spec of the claim, which is named <task>-<volume>.' },
        ),
      },
      {
        description:
          'A volume from a PersistentVolumeClaim that is created for the task and deleted with it.',
      },
    ),
  ),
  nfs: optional(
    closedObject(
      {
        server: text('The host name or IP address of the NFS server. The node resolves the name.'),
        path: text('The path that the server exports.'),
        readOnly: optional(flag('If true, the volume is read-only in all containers.')),
      },
      {
        description:
          'An NFS export that the node mounts. The namespace must have the Pod Security level privileged.',
      },
    ),
  ),
  image: optional(
    closedObject(
      {
        reference: text("The image. It is pulled with the task's imagePullSecrets."),
        pullPolicy: optional(
          oneOf(
            ['Always', 'IfNotPresent', 'Never'],
            "When to pull the image, as with a container's imagePullPolicy.",
          ),
        ),
      },
      { description: 'A read-only volume with the files of a container image.' },
    ),
  ),
  upload: optional(
    closedObject(
      { name: text('The name of an Upload in the same namespace.') },
      {
        description:
          'A temporary directory like an emptyDir, which initially holds the files of an Upload. Each task has its own copy. gantry run uses this volume for the working directory.',
      },
    ),
  ),
  csi: optional(
    closedObject(
      {
        driver: text(
          'The name of the driver. Its CSIDriver object must list Ephemeral in volumeLifecycleModes.',
        ),
        readOnly: optional(flag('If true, the volume is read-only in all containers.')),
        fsType: optional(text('The type of file system to mount, such as ext4.')),
        volumeAttributes: optional(stringMap('Settings that the agent passes to the driver.')),
        nodePublishSecretRef: optional(
          closedObject(
            { name: text('The name of a Secret in the same namespace.') },
            { description: 'A Secret whose data the agent passes to the driver.' },
          ),
        ),
      },
      { description: 'A volume that a CSI driver provides for the life of the task.' },
    ),
  ),
  foreign: optional(
    text(
      "Set by Gantry when a Pod's volume has a Kubernetes volume type that Gantry does not support. Holds the name of that type, such as iscsi. Containers that mount the volume do not start.",
    ),
  ),
  projected: optional(
    closedObject(
      {
        sources: withDefault(
          list(
            projectedSourceShape,
            'The sources to project. If several write the same path, the last one wins.',
            { maxItems: 100 },
          ),
          [],
        ),
        ...modeField,
      },
      { description: 'A read-only volume that combines several sources in one directory.' },
    ),
  ),
});

export type Volume = Static<typeof volumeShape>;
export type ProjectedSource = Static<typeof projectedSourceShape>;
export type Projection = Omit<NonNullable<Volume['configMap']>, 'name'>;

export function validateVolumes(volumes: readonly Volume[], path: string): Cause[] {
  const seen = new Set<string>();
  return volumes.flatMap((volume, index) => {
    const field = `${path}[${index}]`;
    const causes = validateSource(volume, field);
    const problem = dnsLabelError(volume.name);
    if (problem) causes.push({ field: `${field}.name`, message: problem });
    else if (seen.has(volume.name))
      causes.push({ field: `${field}.name`, message: `Duplicate value: ${JSON.stringify(volume.name)}` });
    seen.add(volume.name);
    return causes;
  });
}

function validateSource({ name: _name, ...sources }: Volume, path: string): Cause[] {
  const given = Object.entries(sources).filter(([, source]) => source !== undefined);
  if (given.length === 0) return [requiredValue(path, 'must specify a volume type')];
  const [, second] = given;
  if (second) return [forbidden(`${path}.${second[0]}`, 'may not specify more than 1 volume type')];
  const { emptyDir, hostPath, configMap, secret, downwardAPI, projected, persistentVolumeClaim } = sources;
  if (persistentVolumeClaim)
    return objectNameCauses(persistentVolumeClaim.claimName, `${path}.persistentVolumeClaim.claimName`);
  if (sources.persistentVolume)
    return objectNameCauses(sources.persistentVolume.name, `${path}.persistentVolume.name`);
  if (sources.upload) return objectNameCauses(sources.upload.name, `${path}.upload.name`);
  if (sources.csi) return csiCauses(sources.csi, `${path}.csi`);
  if (sources.nfs) return nfsCauses(sources.nfs, `${path}.nfs`);
  if (sources.ephemeral)
    return claimTemplateCauses(sources.ephemeral, `${path}.ephemeral.volumeClaimTemplate`);
  if (sources.image && parseReference(sources.image.reference) === undefined)
    return [{ field: `${path}.image.reference`, message: 'must be a valid image reference' }];
  if (downwardAPI) return validateDownward(downwardAPI.items ?? [], `${path}.downwardAPI.items`);
  if (projected)
    return projected.sources.flatMap((source, index) =>
      validateProjectedSource(source, `${path}.projected.sources[${index}]`),
    );
  if (configMap)
    return validateProjection(configMap, configMap.name, { path: `${path}.configMap`, field: 'name' });
  if (secret)
    return validateProjection(secret, secret.secretName, { path: `${path}.secret`, field: 'secretName' });
  if (emptyDir?.sizeLimit !== undefined && parseQuantity(emptyDir.sizeLimit).nano < 0n)
    return [{ field: `${path}.emptyDir.sizeLimit`, message: 'must be greater than or equal to 0' }];
  if (hostPath && hostPath.path !== '/' && !isPlainPath(hostPath.path))
    return [
      { field: `${path}.hostPath.path`, message: "must be an absolute path and must not contain '..'" },
    ];
  return [];
}

function csiCauses(
  { driver, nodePublishSecretRef: secret }: NonNullable<Volume['csi']>,
  path: string,
): Cause[] {
  return [
    ...causeIf(`${path}.driver`, csiDriverNameError(driver)),
    ...(secret ? objectNameCauses(secret.name, `${path}.nodePublishSecretRef.name`) : []),
  ];
}

function claimTemplateCauses(
  { volumeClaimTemplate }: NonNullable<Volume['ephemeral']>,
  path: string,
): Cause[] {
  // Go clients write an empty creationTimestamp into every template.
  const allowed = ['labels', 'annotations', 'creationTimestamp'];
  const others = Object.entries(volumeClaimTemplate.metadata ?? {}).filter(
    ([field, value]) => value && !allowed.includes(field),
  );
  return [
    ...others.map(([field]) =>
      forbidden(`${path}.metadata.${field}`, 'only labels and annotations can be set'),
    ),
    ...claimSpecCauses(volumeClaimTemplate.spec, `${path}.spec`),
  ];
}

function validateProjectedSource(source: ProjectedSource, path: string): Cause[] {
  const given = Object.values(source).filter((each) => each !== undefined).length;
  if (given > 1) return [{ field: path, message: `must specify only one source, but has ${given}` }];
  const { configMap, secret, downwardAPI, serviceAccountToken, podCertificate, clusterTrustBundle } = source;
  if (podCertificate) {
    const files = certificateFiles(podCertificate);
    const at = `${path}.podCertificate`;
    return files.length === 0
      ? [requiredValue(at, 'specify at least one of credentialBundlePath, keyPath and certificateChainPath')]
      : files.flatMap(([field, file]) => pathCauses(file, `${at}.${field}`));
  }
  if (clusterTrustBundle) return pathCauses(clusterTrustBundle.path, `${path}.clusterTrustBundle.path`);
  if (serviceAccountToken) return pathCauses(serviceAccountToken.path, `${path}.serviceAccountToken.path`);
  if (downwardAPI) return validateDownward(downwardAPI.items ?? [], `${path}.downwardAPI.items`);
  const at = `${path}.${configMap ? 'configMap' : 'secret'}`;
  const object = configMap ?? secret;
  return object ? validateProjection(object, object.name, { path: at, field: 'name' }) : [];
}

function validateDownward(items: readonly DownwardItem[], path: string): Cause[] {
  const paths = items.flatMap((item, index) => pathCauses(item.path, `${path}[${index}].path`));
  return [...paths, ...validateDownwardItems(items, path)];
}

/**
 * Validates a file path within a volume. Names that start with two dots are reserved for the node agent,
 * which uses them to update the volume's content atomically.
 */
function pathCauses(path: string, field: string): Cause[] {
  return isRelativePath(path) && !path.startsWith('..')
    ? []
    : [{ field, message: "must be a relative path, and must not contain or start with '..'" }];
}

function validateProjection(
  { items = [] }: Pick<Projection, 'items'>,
  name: string,
  { path, field }: { path: string; field: string },
): Cause[] {
  const problem = dnsSubdomainError(name);
  const causes: Cause[] = problem ? [{ field: `${path}.${field}`, message: problem }] : [];
  const taken = new Set<string>();
  for (const [index, item] of items.entries()) {
    const at = `${path}.items[${index}]`;
    const keyProblem = configKeyError(item.key);
    if (keyProblem) causes.push({ field: `${at}.key`, message: keyProblem });
    const pathProblems = pathCauses(item.path, `${at}.path`);
    if (pathProblems.length > 0) causes.push(...pathProblems);
    else if (taken.has(item.path))
      causes.push({ field: `${at}.path`, message: 'must be unique; another item has the same path' });
    taken.add(item.path);
  }
  return causes;
}
