/**
 * Schemas and validation for container probes (startup, liveness and readiness) and lifecycle hooks, with the
 * same fields as in Kubernetes. A probe can set `host` to an address other than the task's own. The probe
 * still connects from the task's network, so it can reach only what the task itself can reach.
 */
import { isIP } from 'node:net';
import Type, { type Static } from 'typebox';
import type { Cause } from '../../meta/api-error.ts';
import { dnsLabelError } from '../../meta/names.ts';
import { forbidden, requiredValue } from '../causes.ts';
import type { Rule } from '../field-rules.ts';
import { closedObject, count, describedObject, list, oneOf, optional, text, withDefault } from '../shapes.ts';
import { matching } from '../value-rules.ts';
import { stopSignal } from './capabilities-and-signals.ts';

export const portReference = Type.Unsafe<number | string>({
  anyOf: [{ type: 'integer', minimum: 1, maximum: 65535 }, { type: 'string' }],
  'x-kubernetes-int-or-string': true,
  description: 'The number or name of a container port.',
});

const hostField = {
  host: optional(
    text(
      "The hostname or IP address to connect to, from the task's network. Defaults to the task's own address.",
      { maxLength: 253 },
    ),
  ),
};

const headerShape = closedObject({
  name: text('The name of the HTTP header.'),
  value: withDefault(text('The value of the HTTP header.'), ''),
});

/** The actions that are available to both probes and lifecycle hooks. */
const handlerFields = {
  exec: optional(
    describedObject('Runs a command in the container.', {
      command: Type.Array(Type.String(), {
        minItems: 1,
        maxItems: 1000,
        description:
          'The command to run in the container. It is not run in a shell. Exit code 0 means success.',
      }),
    }),
  ),
  httpGet: optional(
    describedObject('Sends an HTTP GET request to the task. A status code from 200 to 399 means success.', {
      path: withDefault(text('The path to request.', { maxLength: 4096 }), '/'),
      port: portReference,
      ...hostField,
      scheme: withDefault(
        oneOf(['HTTP', 'HTTPS'], 'The scheme to connect with. With HTTPS, the certificate is not verified.'),
        'HTTP',
      ),
      httpHeaders: optional(list(headerShape, 'Custom headers to send with the request.', { maxItems: 100 })),
    }),
  ),
  tcpSocket: optional(
    describedObject('Opens a TCP connection to the task. An established connection means success.', {
      port: portReference,
      ...hostField,
    }),
  ),
};

const grpcField = {
  grpc: optional(
    describedObject('Calls grpc.health.v1.Health/Check on the task. The status SERVING means success.', {
      port: count('The port of the gRPC server.', { minimum: 1, maximum: 65535 }),
      service: optional(
        text(
          'The name of the gRPC service to check. If empty, the overall health of the server is checked.',
          { maxLength: 1024 },
        ),
      ),
    }),
  ),
};

const probeShape = (description: string) =>
  describedObject(description, {
    ...handlerFields,
    ...grpcField,
    initialDelaySeconds: withDefault(
      count('The number of seconds between the start of the container and the first probe.'),
      0,
    ),
    periodSeconds: withDefault(count('The number of seconds between probes.', { minimum: 1 }), 10),
    timeoutSeconds: withDefault(
      count('The number of seconds after which a probe times out and counts as failed.', { minimum: 1 }),
      1,
    ),
    successThreshold: withDefault(
      count('The number of consecutive successes after which the probe is considered to have passed.', {
        minimum: 1,
      }),
      1,
    ),
    failureThreshold: withDefault(
      count('The number of consecutive failures after which the probe is considered to have failed.', {
        minimum: 1,
      }),
      3,
    ),
    terminationGracePeriodSeconds: optional(
      count(
        "The number of seconds between the stop signal and SIGKILL when this probe fails. Defaults to the task's terminationGracePeriodSeconds.",
        { minimum: 1 },
      ),
    ),
  });

/** The probe fields of a container. */
export const probeFields = {
  startupProbe: optional(
    probeShape(
      'Checks whether the container has started. The other probes do not run until it succeeds. If it fails, the container is restarted.',
    ),
  ),
  livenessProbe: optional(
    probeShape('Checks whether the container is still alive. If it fails, the container is restarted.'),
  ),
  readinessProbe: optional(
    probeShape(
      'Checks whether the container is ready to receive traffic. If it fails, the task is marked as not ready, but the container is not restarted.',
    ),
  ),
};

const hookShape = (description: string) =>
  describedObject(description, {
    ...handlerFields,
    sleep: optional(
      describedObject('Makes the hook wait for a fixed duration.', {
        seconds: withDefault(count('The number of seconds to sleep.'), 0),
      }),
    ),
  });

export const lifecycleField = optional(
  describedObject('Hooks that run after the container starts and before it is stopped.', {
    postStart: optional(
      hookShape(
        'A hook that runs immediately after the container starts. It may run again if the node agent restarts before the hook completes. The container is not ready until the hook completes, and is terminated if the hook fails.',
      ),
    ),
    preStop: optional(
      hookShape(
        'A hook that runs before the stop signal is sent, and counts against the termination grace period. It does not run if the container exits on its own.',
      ),
    ),
    stopSignal: optional(
      text(
        "The signal that is sent to stop the container, such as SIGQUIT. Defaults to the image's stop signal, or SIGTERM.",
      ),
    ),
  }),
);

export type Hook = Static<ReturnType<typeof hookShape>>;
export type Probe = Static<ReturnType<typeof probeShape>>;
/** The action of a probe or a lifecycle hook. */
export type Handler = Hook & Pick<Probe, 'grpc'>;
export type HttpGet = NonNullable<Handler['httpGet']>;
export const probeKinds = ['startup', 'liveness', 'readiness'] as const;
export type ProbeKind = (typeof probeKinds)[number];

interface ProbedContainer {
  lifecycle?: { postStart?: Hook; preStop?: Hook; stopSignal?: string };
  startupProbe?: Probe;
  livenessProbe?: Probe;
  readinessProbe?: Probe;
}

const hostName = /^[A-Za-z0-9](?:[A-Za-z0-9._-]*[A-Za-z0-9])?$/;

export function singleHandler(handler: Handler, field: string): Cause[] {
  const [first, second] = (['exec', 'httpGet', 'tcpSocket', 'grpc', 'sleep'] as const).filter(
    (type) => handler[type],
  );
  if (second) return [forbidden(`${field}.${second}`, 'may not specify more than 1 handler type')];
  return first ? [] : [requiredValue(field, 'must specify a handler type')];
}

const oneSuccess: Rule<Probe> = { successThreshold: (count: number) => count !== 1 && 'must be 1' };
const noGracePeriod: Rule<Probe> = {
  terminationGracePeriodSeconds: () =>
    'must not be set for a readiness probe, which never terminates a container',
};

/** Returns the rules for the probes of a container. Pods and tasks accept different handlers. */
export const probeRules = (handler: Rule<Handler>): Rule<ProbedContainer> => ({
  startupProbe: [handler, oneSuccess],
  livenessProbe: [handler, oneSuccess],
  readinessProbe: [handler, noGracePeriod],
});

const addressRules: Rule<Handler['tcpSocket']> = {
  host: (host: string) =>
    host !== '' && !isIP(host) && !hostName.test(host) && 'must be a valid hostname or IP address',
  port: (port: number | string) => typeof port === 'string' && dnsLabelError(port, 15),
};

/** Rejects characters that could be used to inject HTTP headers. */
const requestRules: Rule<HttpGet> = {
  path: (path: string) =>
    (/\p{Cc}/u.test(path) || !URL.canParse(path, 'http://task')) &&
    'must be a valid URL path without control characters',
  'httpHeaders[]': {
    name: matching(/^[!#$%&'*+.^_`|~0-9A-Za-z-]{1,256}$/, 'a valid HTTP header name'),
    value: (value: string) =>
      /[^\x20-\x7e\t]/.test(value) && 'must contain only printable ASCII characters and tabs',
  },
};

const handlerRules: Rule<Handler> = [
  singleHandler,
  { httpGet: [addressRules, requestRules], tcpSocket: addressRules },
  {
    exec: {
      command: (words: string[]) => words.join('').includes('\0') && 'must not contain NUL characters',
    },
  },
];

/** The rules for the probes, lifecycle hooks and stop signal of a task's container. */
export const supervisionRules: Rule<ProbedContainer> = [
  probeRules(handlerRules),
  {
    lifecycle: {
      postStart: handlerRules,
      preStop: handlerRules,
      stopSignal: (name: string) =>
        stopSignal(name) === undefined && 'is not a valid signal; expected a name such as SIGTERM',
    },
  },
];
