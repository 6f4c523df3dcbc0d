/**
 * The Pod schema: the Task schema, extended with the Kubernetes Pod fields that a task does not have. If both
 * define a field, the Task schema takes precedence.
 */
import type { TSchema } from 'typebox';
import { replacedByApply, replacedByPatch } from '../kubernetes-shapes.ts';
import { names } from '../names.ts';
import { legacySourceShape } from '../protobuf/legacy-volume-shapes.ts';
import {
  absentMeans,
  atomic,
  labelSelectorShape,
  mergedBy,
  objectShape,
  quantities,
  stringMap,
  withDefault,
} from '../shapes.ts';
import { taskSpecShape, taskStatusShape } from '../tasks/task-schema.ts';
import { unsupportedPodVolumeTypes } from '../tasks/unsupported-volumes.ts';
import { taskOnlyFields } from './pod-spec.ts';
import { type Schema, specChanges, statusChanges, withChanges } from './schema-changes.ts';

export type { Pod } from './pod-types.ts';

const text = (description: string): Schema => ({ type: 'string', description });
const flag = (description: string): Schema => ({ type: 'boolean', description });
const count = (description: string): Schema => ({ type: 'integer', minimum: 0, description });
const texts = (description: string): Schema => ({ type: 'array', items: { type: 'string' }, description });
/**
 * Marks a Pod field in which an empty value, such as false or 0, means the same as no value, as in
 * Kubernetes. Go clients drop such values when they update a Pod. For a marked field, the API server does not
 * count that as a change.
 *
 * The Pod schema is built from the Task schema. This mark overrides whatever the Task schema says about
 * omitting the field.
 */
const emptyWhenAbsent = (schema: Schema): Schema => ({ ...schema, [absentMeans]: 'empty' });
const closed = (description: string, properties: Record<string, Schema>): Schema => ({
  type: 'object',
  additionalProperties: false,
  description,
  properties,
});
const listOf = (items: Schema, mapKey?: string): Schema => ({
  type: 'array',
  items,
  maxItems: 1000,
  description: items.description ?? '',
  ...(mapKey === undefined
    ? { 'x-kubernetes-list-type': 'atomic' }
    : { 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': [mapKey], ...mergedBy(mapKey) }),
});
const named = (description: string, properties: Record<string, Schema> = {}): Schema => ({
  ...closed(description, { name: text('The name.'), ...properties }),
});

const textsNamed = (descriptions: Record<string, string>): Record<string, Schema> =>
  Object.fromEntries(Object.entries(descriptions).map(([name, description]) => [name, text(description)]));
const integers = (description: string): Schema => ({
  type: 'array',
  items: { type: 'integer' },
  description,
});
const amounts = (description: string): Schema => quantities(description) as unknown as Schema;

const claims = replacedByPatch(
  listOf(
    named('A reference to an entry of spec.resourceClaims.', {
      request: text('The name of a request in the referenced claim.'),
    }),
    'name',
  ),
);

const securityFields: Record<string, Schema> = {
  runAsUser: count('The UID to run the container processes as.'),
  runAsGroup: count('The GID to run the container processes as.'),
  runAsNonRoot: flag('If true, a container that would run as root fails to start.'),
  seLinuxOptions: closed(
    'The SELinux context for the containers. Has no effect.',
    textsNamed({
      user: 'The SELinux user.',
      role: 'The SELinux role.',
      type: 'The SELinux type.',
      level: 'The SELinux level.',
    }),
  ),
  seccompProfile: closed(
    'The seccomp profile, which restricts the system calls that the containers may make.',
    {
      type: text('The type of profile: RuntimeDefault, Unconfined or Localhost.'),
      localhostProfile: text('The profile on the node to use if type is Localhost.'),
    },
  ),
  appArmorProfile: closed(
    'The AppArmor profile. RuntimeDefault has no effect, and Localhost is not supported.',
    {
      type: text('The type of profile: RuntimeDefault, Unconfined or Localhost.'),
      localhostProfile: text('The profile on the node to use if type is Localhost.'),
    },
  ),
  windowsOptions: closed('Windows-specific settings. Not supported, because all nodes run Linux.', {
    gmsaCredentialSpecName: text('The name of a credential spec for a group managed service account.'),
    gmsaCredentialSpec: text('The content of that credential spec.'),
    runAsUserName: text('The Windows user to run the container processes as.'),
    hostProcess: flag('If true, the container runs as a process of the node.'),
  }),
};

const containerSecurity = closed('The user, privileges and other security settings of the container.', {
  ...securityFields,
  readOnlyRootFilesystem: flag("If true, the container's root filesystem is mounted read-only."),
  privileged: flag('If true, the container runs with full privileges on the node.'),
  allowPrivilegeEscalation: flag(
    'Whether a process can gain more privileges than its parent, for example through a setuid program.',
  ),
  capabilities: closed('The Linux capabilities to add to or drop from the default set.', {
    add: texts('The capabilities to add.'),
    drop: texts('The capabilities to drop.'),
  }),
  procMount: text(
    'How /proc is mounted in the container: Default masks sensitive paths, and Unmasked leaves them visible. If unset, Default is used.',
  ),
});

const container = closed('A container in the pod.', {
  ports: listOf(
    closed('A port that the container listens on.', {
      hostPort: emptyWhenAbsent(count('The port to expose on the node.')),
    }),
  ),
  env: listOf(
    named('An environment variable.', {
      valueFrom: closed("The source of the environment variable's value.", {
        fileKeyRef: atomic(
          closed('Selects a key of an environment file. Not supported.', {
            volumeName: text('The volume that has the file.'),
            path: text('The path of the file within the volume.'),
            key: text('The key whose value is used.'),
            optional: flag('If true, the container starts even if the file or the key does not exist.'),
          }),
        ),
      }),
    }),
  ),
  resources: closed('The resource requests and limits of the container.', { claims }),
  resizePolicy: listOf(
    closed('How the container reacts to an in-place resize of one resource.', {
      resourceName: text('The compute resource that this resize policy applies to, such as cpu or memory.'),
      restartPolicy: text('Whether a resize restarts the container: NotRequired or RestartContainer.'),
    }),
  ),
  volumeDevices: listOf(
    named('A raw block device for the container. Not supported.', {
      devicePath: text('The path of the device in the container.'),
    }),
    'devicePath',
  ),
  securityContext: containerSecurity,
  stdin: flag('If true, standard input stays open so that clients can attach to it.'),
  stdinOnce: flag('If true, standard input is closed when the first attached client disconnects.'),
  tty: flag('If true, a TTY is allocated for the container.'),
  restartPolicy: text(
    'The restart policy of this container. Supported only on init containers, where Always defines a sidecar.',
  ),
  restartPolicyRules: listOf(
    closed('A per-container restart rule. Accepted for compatibility with Kubernetes, but has no effect.', {
      action: text('What to do if the rule matches.'),
      exitCodes: closed('The exit codes that the rule matches.', {
        operator: text('In or NotIn.'),
        values: integers('The exit codes.'),
      }),
    }),
  ),
});

const legacySources = (sources: readonly string[]): Record<string, Schema> =>
  Object.fromEntries(
    sources.map((source) => [
      source,
      {
        ...legacySourceShape(source, 'inline'),
        description:
          'A Kubernetes volume type that Gantry does not support. Containers that mount the volume do not start.',
      },
    ]),
  );
const volume = closed('A volume that containers of the pod can mount.', {
  ...legacySources(unsupportedPodVolumeTypes),
  projected: closed('Combines several volume sources in one directory.', {
    sources: listOf(
      closed('One source of the projected volume.', {
        clusterTrustBundle: closed('Projects the CA certificates of a signer into a file.', {
          name: text('The name of a ClusterTrustBundle.'),
          labelSelector: labelSelectorShape as unknown as Schema,
        }),
        podCertificate: closed('Projects a private key and a certificate for the pod.', {
          userAnnotations: stringMap('Additional information to pass to the signer.') as unknown as Schema,
        }),
      }),
    ),
  }),
});

const spec = closed('The containers to run, and the constraints on where to run them.', {
  containers: listOf(container),
  initContainers: listOf(container),
  volumes: listOf(volume),
  securityContext: closed('The security settings for all containers of the pod.', {
    ...securityFields,
    fsGroup: count('The GID that owns the volumes of the pod.'),
    fsGroupChangePolicy: text('Controls when the group ownership of a volume is changed to fsGroup.'),
    supplementalGroups: {
      type: 'array',
      items: count('A group ID.'),
      description: 'Additional GIDs for all container processes.',
    },
    supplementalGroupsPolicy: text(
      "Whether processes also get the groups that their user belongs to in the image's /etc/group.",
    ),
    seLinuxChangePolicy: text('How SELinux labels are applied to volumes. Has no effect.'),
  }),
  serviceAccount: text('A deprecated alias for serviceAccountName.'),
  hostNetwork: emptyWhenAbsent(flag("If true, the containers use the node's network namespace.")),
  hostUsers: flag("Whether the containers use the node's user namespace."),
  shareProcessNamespace: flag('If true, the containers share one PID namespace.'),
  runtimeClassName: text(
    'The RuntimeClass that selects the container runtime, such as gVisor. Defaults to the class that the namespace requires, if any.',
  ),
  overhead: amounts(
    'The resources that the container runtime itself needs for the pod. The API server sets them from the RuntimeClass.',
  ),
  os: named('The operating system that the pod requires. Only linux is supported.'),
  resources: closed('The requests and limits that all containers of the pod share.', { claims }),
  resourceClaims: listOf(
    named(
      'A ResourceClaim for dynamic resource allocation. Not supported: a pod that has one stays pending, blocked by a scheduling gate.',
      textsNamed({
        resourceClaimName: 'The name of an existing ResourceClaim.',
        resourceClaimTemplateName: 'The name of a ResourceClaimTemplate from which to create a claim.',
      }),
    ),
    'name',
  ),
  ephemeralContainers: listOf(container),
});

const address = closed('One IP address: of the pod in podIPs, or of its node in hostIPs.', {
  ip: text('The IP address.'),
});
const containerStatuses = listOf(
  named('The status of one container.', {
    allocatedResources: amounts('The resource requests that are allocated to the container on the node.'),
    allocatedResourcesStatus: listOf(
      named('The health of a resource that is allocated to the container.', {
        resources: listOf(
          closed(
            'One device.',
            textsNamed({ resourceID: 'The ID of the device.', health: 'Healthy, Unhealthy or Unknown.' }),
          ),
        ),
      }),
    ),
    resources: closed('The resource requests and limits that are currently applied to the container.', {
      claims,
    }),
    user: closed('The user and group IDs that the container was started with.', {
      linux: closed('The IDs of a Linux process.', {
        uid: { type: 'integer', description: 'The user ID.' },
        gid: { type: 'integer', description: 'The primary group ID.' },
        supplementalGroups: integers('The other group IDs.'),
      }),
    }),
    stopSignal: text('The signal that is sent to stop the container.'),
  }),
);
const status = closed('The most recently observed state of the pod, as reported by the node agent.', {
  containerStatuses,
  initContainerStatuses: containerStatuses,
  ephemeralContainerStatuses: containerStatuses,
  hostIPs: replacedByApply(listOf(address, 'ip')),
  podIP: text('The IP address of the pod.'),
  podIPs: listOf(address, 'ip'),
  nominatedNodeName: text('The node on which preemption is freeing capacity for the pod.'),
  resize: text("The status of an in-place resize of the pod's container resources."),
  resourceClaimStatuses: listOf(
    named('The status of a ResourceClaim.', {
      resourceClaimName: text('The name of the claim that was created.'),
    }),
    'name',
  ),
  extendedResourceClaimStatus: closed('The ResourceClaim that provides the extended resources of the pod.', {
    resourceClaimName: text('The name of the claim.'),
    requestMappings: listOf(
      closed(
        'The request of the claim that provides one resource of one container.',
        textsNamed({
          containerName: 'The name of the container.',
          resourceName: 'The name of the extended resource.',
          requestName: 'The name of the request.',
        }),
      ),
    ),
  }),
});

export const podSchema: TSchema = objectShape(
  names.Pod,
  'A task, presented as a Kubernetes Pod. The Pod and the task are the same object.',
  {
    spec: asShape(withChanges(without(mergeSchemas(taskSpecShape, spec), taskOnlyFields), specChanges)),
    // `hostIPs` is a list of strings in a Task, but a list of objects in a Pod.
    status: withDefault(
      asShape(
        withChanges(
          withAtomicStatuses(
            mergeSchemas(
              without(taskStatusShape as unknown as Schema, ['hostIPs', 'finalState', 'usageTotals']),
              status,
            ),
          ),
          statusChanges,
        ),
      ),
      {},
    ),
  },
);

/**
 * Builds the schema of a Pod field from the schema of the same field in a Task (`known`) and the extras that
 * only Pods have (`more`). Nested fields are merged in the same way.
 *
 * If both schemas set the same keyword, the Task's value wins. The exception is the Gantry keyword
 * `absentMeans`, for which the Pod's value wins. That keyword says whether omitting a field is the same as
 * setting it to false or to an empty value.
 */
function mergeSchemas(known: Schema | TSchema, more: Schema): Schema {
  const { properties, items, ...rest } = known as Schema;
  return {
    ...more,
    ...rest,
    ...patchedBy(rest),
    ...(more[absentMeans] ? { [absentMeans]: more[absentMeans] } : {}),
    ...(properties ? { properties: allProperties(properties, more.properties ?? {}) } : {}),
    ...(items ? { items: more.items ? mergeSchemas(items, more.items) : items } : {}),
  };
}

/**
 * If the list's schema has `x-kubernetes-list-map-keys`, returns the matching schema extensions for strategic
 * merge patch. These extensions make kubectl patch the list item by item.
 */
function patchedBy(schema: Schema): Schema {
  const [key] = (schema['x-kubernetes-list-map-keys'] ?? []) as string[];
  return key === undefined ? {} : mergedBy(key);
}

function allProperties(known: Record<string, Schema>, more: Record<string, Schema>): Record<string, Schema> {
  const shared = Object.entries(known).map(([name, schema]): [string, Schema] => [
    name,
    more[name] ? mergeSchemas(schema, more[name]) : schema,
  ]);
  return { ...more, ...Object.fromEntries(shared) };
}

function without(schema: Schema, fields: readonly string[]): Schema {
  const properties = Object.entries(schema.properties ?? {}).filter(([name]) => !fields.includes(name));
  return { ...schema, properties: Object.fromEntries(properties) };
}

/** In a Pod, every write replaces a list of container statuses as a whole. */
function withAtomicStatuses(schema: Schema): Schema {
  const properties = { ...schema.properties };
  for (const name of ['containerStatuses', 'initContainerStatuses', 'ephemeralContainerStatuses'])
    properties[name] = replacedByPatch(replacedByApply(properties[name]!));
  return { ...schema, properties };
}

function asShape(schema: Schema): TSchema {
  return schema;
}
