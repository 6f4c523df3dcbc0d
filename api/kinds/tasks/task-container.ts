/**
 * Schema and validation for one container of a task. Used for both regular containers and init containers.
 */
import { isIP } from 'node:net';
import Type, { type Static } from 'typebox';
import { type Cause, causeIf } from '../../meta/api-error.ts';
import { dnsLabelError, environmentNameError, isPlainPath, qualifiedNameError } from '../../meta/names.ts';
import { parseQuantity } from '../../meta/quantity.ts';
import { rules } from '../field-rules.ts';
import {
  closedObject,
  count,
  describedObject,
  flag,
  list,
  oneOf,
  optional,
  protocolField,
  quantities,
  text,
  unsetDiffersFromEmpty,
  withDefault,
} from '../shapes.ts';
import { dnsLabel, matching, notNegative, wholeAmount } from '../value-rules.ts';
import { containerSecurityShape, privilegeRules, seccompRules } from './security-context.ts';
import { type EnvVariable, envFromShape, envShape } from './task-environment.ts';
import { lifecycleField, probeFields, probeKinds, supervisionRules } from './task-probes.ts';
import { volumeMountShape } from './task-volume-mounts.ts';

const portShape = describedObject('A port that the container listens on.', {
  name: optional(
    text(
      'The name of the port. Must be a DNS label. The port number is passed to the container in the environment variable PORT_<NAME>, such as PORT_ADMIN_HTTP for the name admin-http.',
    ),
  ),
  containerPort: count(
    'The port that the container listens on. With host networking, the same port is also allocated on the node.',
    { minimum: 1, maximum: 65535 },
  ),
  hostPort: optional(
    count(
      'The port to allocate on the node. Set it to 0 to allocate any free port. If unset, a task with host networking gets containerPort, and a task with hostNetwork: false gets no host port. The port that the container must listen on is passed in the environment variable PORT_<NAME> for a named port, and in PORT for the first port.',
      { maximum: 65535 },
    ),
  ),
  hostIP: optional(
    text(
      'The node address to bind the host port to. If it is unset, "0.0.0.0" or "::", the port is bound on all addresses.',
    ),
  ),
  protocol: protocolField,
});

export const resourcesShape = describedObject('The resource requests and limits of the container.', {
  requests: optional(
    quantities(
      'The resources that the scheduler allocates for the container: cpu, memory, ephemeral-storage, or an extended resource such as example.com/gpu. Defaults to the limits.',
    ),
  ),
  limits: optional(
    quantities(
      'The maximum resources that the container may use. At the cpu limit, the container is throttled. Above the memory limit, it is OOMKilled. At the pids limit, it cannot create more processes.',
    ),
  ),
});

const containerFields = {
  name: text('The name of the container. Must be a DNS label and unique within the task.'),
  // Reject an empty `image`. It must not be treated as unset, because a container without an image runs on
  // the host's filesystem.
  image: optional(
    unsetDiffersFromEmpty(
      text(
        "The container image, either loaded on the node or pulled from a registry. If unset, the container runs on a read-only view of the node's /usr.",
        {
          maxLength: 512,
        },
      ),
    ),
  ),
  imagePullPolicy: optional(
    oneOf(
      ['Always', 'IfNotPresent', 'Never'],
      'When to pull the image from the registry. Defaults to Always for the tag latest, unless the image was loaded onto the node manually, and to IfNotPresent otherwise.',
    ),
  ),
  command: optional(
    Type.Array(Type.String(), {
      maxItems: 1000,
      description: "The command to run, which overrides the image's ENTRYPOINT. It is not run in a shell.",
    }),
  ),
  args: optional(
    Type.Array(Type.String(), {
      maxItems: 1000,
      description: "The arguments to the command, which override the image's CMD.",
    }),
  ),
  workingDir: optional(
    text("The working directory, as an absolute path. Defaults to the image's working directory, or /."),
  ),
  env: optional(list(envShape, 'The environment variables to set in the container.', { mapKeys: ['name'] })),
  envFrom: optional(
    list(
      envFromShape,
      'ConfigMaps and Secrets whose keys are all set as environment variables. Variables in env take precedence.',
      { maxItems: 100 },
    ),
  ),
  volumeMounts: optional(
    list(volumeMountShape, "The task's volumes to mount into the container.", { mapKeys: ['mountPath'] }),
  ),
  ports: optional(
    list(portShape, 'The ports that the container listens on.', {
      maxItems: 100,
      mapKeys: ['containerPort', 'protocol'],
    }),
  ),
  resources: withDefault(resourcesShape, {}),
  resizePolicy: optional(
    list(
      closedObject({
        resourceName: oneOf(['cpu', 'memory'], 'The resource that this policy applies to.'),
        restartPolicy: oneOf(
          ['NotRequired', 'RestartContainer'],
          'Whether the container must be restarted when this resource is resized. Defaults to NotRequired.',
        ),
      }),
      'How the container reacts to an in-place resize of each resource.',
    ),
  ),
  securityContext: optional(containerSecurityShape),
  ...probeFields,
  lifecycle: lifecycleField,
  stdin: optional(
    flag(
      'If true, standard input stays open so that clients can attach to it. Otherwise, standard input is empty.',
    ),
  ),
  stdinOnce: optional(flag('If true, standard input is closed when the first attached client disconnects.')),
  tty: optional(flag('If true, a TTY is allocated for the container.')),
  terminationMessagePath: optional(
    text(
      'The path of a file in the container. When the container exits, the end of this file becomes its termination message. Defaults to /dev/termination-log.',
    ),
  ),
  terminationMessagePolicy: optional(
    oneOf(
      ['File', 'FallbackToLogsOnError'],
      'The source of the termination message. File uses only terminationMessagePath. FallbackToLogsOnError uses the end of the log if the container failed and that file is empty.',
    ),
  ),
};

export const containerShape = closedObject(containerFields);

export const initContainerShape = closedObject({
  ...containerFields,
  restartPolicy: optional(
    oneOf(
      ['Always'],
      'If set to Always, the init container is a sidecar: it starts in the order of the init containers, keeps running alongside the regular containers, and is stopped after them.',
    ),
  ),
});

export type InitContainer = Static<typeof initContainerShape>;

export type Container = Static<typeof containerShape>;
export type ContainerPort = Static<typeof portShape>;

export const validateContainer = rules<Container>([
  {
    name: dnsLabel,
    image: (image: string) =>
      image === ''
        ? 'must not be empty'
        : image.trim() !== image && 'must not have leading or trailing whitespace',
  },
  commandCauses,
  {
    workingDir: matching(/^\//, 'an absolute path'),
    terminationMessagePath: (path: string) =>
      !isPlainPath(path) && "must be an absolute path and must not contain '..'",
    'env[]': ({ name, value }: EnvVariable) => ({
      name:
        environmentNameError(name) ??
        (value.includes('\0') && 'the value of this variable must not contain NUL characters'),
    }),
    'ports[]': {
      name: (name: string) => dnsLabelError(name, 15),
      hostIP: (ip: string) =>
        ip !== '' &&
        !isIP(ip) &&
        `${JSON.stringify(ip)} is not a valid IP address; expected an address such as 10.0.0.7`,
    },
    securityContext: [seccompRules, privilegeRules],
  },
  (container: Container, path: string) => validateResources(container, `${path}.resources`),
  supervisionRules,
]);

function commandCauses({ image, command = [], args = [] }: Container, path: string): Cause[] {
  const field = `${path}.command`;
  if (image === undefined && command.length === 0)
    return causeIf(field, 'must be specified when the container has no image', 'FieldValueRequired');
  return [...command, ...args].flatMap((word, index) =>
    causeIf(
      field,
      word.includes('\0') && `element ${index} of command and args must not contain NUL characters`,
    ),
  );
}

export function validateResources(
  { resources: { requests = {}, limits = {} } }: Pick<Container, 'resources'>,
  path: string,
): Cause[] {
  // Do not validate a request that equals its limit, because the request may be a default that was copied
  // from the limit. An invalid value is then reported only once, for the limit.
  const ownRequests = Object.entries(requests).filter(([name, amount]) => limits[name] !== amount);
  return [
    ...amountCauses(ownRequests, 'requests', path),
    ...amountCauses(Object.entries(limits), 'limits', path),
    ...ownRequests.flatMap(([name, request]): Cause[] => {
      const limit = limits[name];
      if (limit === undefined && hugePages.test(name))
        return [
          { field: `${path}.limits[${name}]`, message: 'a limit must be set when huge pages are requested' },
        ];
      if (limit === undefined || parseQuantity(request).nano <= parseQuantity(limit).nano) return [];
      return [
        {
          field: `${path}.requests`,
          message: `Invalid value: ${JSON.stringify(request)}: must be less than or equal to ${name} limit of ${limit}`,
        },
      ];
    }),
  ];
}

function amountCauses(amounts: [string, string][], part: 'requests' | 'limits', path: string): Cause[] {
  return amounts.flatMap(([name, amount]): Cause[] => {
    const message =
      resourceNameError(name, part) || notNegative(amount) || (name.includes('/') && wholeAmount(amount));
    return causeIf(`${path}.${part}[${name}]`, message);
  });
}

/**
 * Matches huge page resources such as `hugepages-2Mi`. The amount is in bytes, allocated in pages of that
 * size.
 */
const hugePages = /^hugepages-\d+[KMG]i$/;

export function resourceNameError(name: string, part: 'requests' | 'limits'): string | undefined {
  if (['cpu', 'memory', 'ephemeral-storage'].includes(name) || hugePages.test(name)) return undefined;
  if (name === 'pids')
    return part === 'limits' ? undefined : 'pids can be set only as a limit, not as a request';
  if (!name.includes('/'))
    return 'is not a valid resource name; use cpu, memory, ephemeral-storage, pids (limits only) or an extended resource such as example.com/gpu';
  return qualifiedNameError(name);
}

/**
 * Validates an init container. Only sidecars may have probes, because other init containers must exit before
 * the task starts.
 */
export function validateInitContainer(container: InitContainer, path: string): Cause[] {
  const probed = probeKinds.filter((kind) => container[`${kind}Probe`] !== undefined);
  return [
    ...validateContainer(container, path),
    ...(container.restartPolicy === 'Always' ? [] : probed).map((kind) => ({
      field: `${path}.${kind}Probe`,
      message: 'must not be set for an init container without restartPolicy: Always',
      reason: 'FieldValueForbidden' as const,
    })),
  ];
}

/** Returns a "Duplicate value" cause for each value that already appeared earlier in the list. */
export function duplicates(values: string[], fieldAt: (index: number) => string): Cause[] {
  const seen = new Set<string>();
  return values.flatMap((value, index): Cause[] => {
    if (seen.has(value))
      return [{ field: fieldAt(index), message: `Duplicate value: ${JSON.stringify(value)}` }];
    seen.add(value);
    return [];
  });
}
