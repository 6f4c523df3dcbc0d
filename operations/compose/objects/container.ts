/** Turns a service into the container of its tasks. */
import { nvidiaGpu } from '../../../api/kinds/nodes/gpus.ts';
import { stopSignal } from '../../../api/kinds/tasks/capabilities-and-signals.ts';
import { escapeVariables } from '../../../api/kinds/tasks/escape-variables.ts';
import { formatBytes, formatMilliCpu } from '../../../api/meta/quantity.ts';
import type { Amounts } from '../file/deploy.ts';
import type { ComposeService } from '../file/service.ts';
import type { Warn } from '../file/value.ts';
import { compact, type Json, objectName } from './compose-object.ts';
import { probesOf } from './probes.ts';
import { containerSecurity, type SecurityTarget } from './security.ts';

/** Docker sets no limit, and the default of a task is too low for a server with many threads. */
const defaultPids = 8192;
/** The most process IDs that Linux has. */
const mostPids = 4_194_304;

interface ContainerParts extends SecurityTarget {
  image: string;
  volumeMounts: Json[];
  /** The Secret that holds the variables of `env_file`. */
  envSecret: string;
  /** How long the container keeps serving before it gets the stop signal. */
  drainSeconds: number;
}

/** The container declares no ports, because Gantry would then set PORT, which overrides the image's value. */
export function containerOf(service: ComposeService, parts: ContainerParts, warn: Warn): Json {
  const { fields, environment, fileEnvironment, postStart, preStop } = service;
  const signal = fields.stop_signal?.text();
  const drain = parts.drainSeconds ? { sleep: { seconds: parts.drainSeconds } } : undefined;
  return compact({
    name: objectName(service.name),
    image: parts.image,
    imagePullPolicy: pullPolicyOf(service, parts.image),
    ...commandLineOf(service, warn),
    workingDir: fields.working_dir?.text(),
    env: [...environment].map(([name, value]) => ({ name, value: escapeVariables(value) })),
    envFrom: fileEnvironment.size > 0 ? [{ secretRef: { name: parts.envSecret } }] : [],
    volumeMounts: parts.volumeMounts,
    resources: resourcesOf(service, warn),
    ...probesOf(service),
    lifecycle: compact({
      postStart: postStart && { exec: { command: postStart } },
      preStop: preStop ? { exec: { command: preStop } } : drain,
      stopSignal: signal && (stopSignal(signal) ?? signal),
    }),
    securityContext: containerSecurity(service, parts),
    stdin: fields.stdin_open?.flag(),
    tty: fields.tty?.flag(),
  });
}

function pullPolicyOf({ build, pullPolicy }: ComposeService, image: string): string | undefined {
  if (build) return undefined;
  if (pullPolicy !== 'missing') return pullPolicy === 'always' ? 'Always' : 'Never';
  // Do not pull an untagged or `latest` image again, because a restart could then upgrade a database.
  return /:(?!latest$)[^/]+$/.test(image) ? undefined : 'IfNotPresent';
}

function commandLineOf({ entrypoint, command, fields }: ComposeService, warn: Warn): Json {
  const args = command?.map(escapeVariables);
  if (entrypoint?.join('') !== '') return { command: entrypoint?.map(escapeVariables), args };
  if (fields.entrypoint && !args?.length)
    warn(fields.entrypoint, 'an empty entrypoint has no effect without a command');
  return { command: args };
}

/**
 * Sets a request of 0 for a resource that has only a limit. The request would otherwise default to the limit, but
 * in Compose a limit reserves nothing.
 */
function resourcesOf({ deploy, fields }: ComposeService, warn: Warn): Json {
  const { limits, reservations, pids = defaultPids } = deploy;
  const hasNvidiaRuntime = fields.runtime?.text() === 'nvidia';
  if (fields.runtime && hasNvidiaRuntime && !deploy.gpus)
    warn(fields.runtime, 'the container gets one GPU; set gpus for more');
  const gpus = deploy.gpus || Number(hasNvidiaRuntime);
  const quantities = ({ cpus, memoryBytes }: Amounts): Json =>
    compact({
      cpu: cpus ? formatMilliCpu(Math.max(1, Math.round(cpus * 1000))) : undefined,
      memory: memoryBytes ? formatBytes(memoryBytes) : undefined,
    });
  const nothing = Object.fromEntries(Object.keys(quantities(limits)).map((name) => [name, '0']));
  return compact({
    requests: { ...nothing, ...quantities(reservations) },
    limits: compact({
      ...quantities(limits),
      pids: `${pids > 0 ? pids : mostPids}`,
      [nvidiaGpu]: gpus ? `${gpus}` : undefined,
    }),
  });
}
