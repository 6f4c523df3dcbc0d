/**
 * Converts Mesos checks to probes. One Mesos health check becomes three probes:
 * - The readiness probe reports each result immediately.
 * - The liveness probe kills the task after enough consecutive failures.
 * - The startup probe provides the grace period until the first success.
 */
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { CheckInfo, CommandInfo, HealthCheck, TaskInfo } from '../../client/mesos/messages.ts';
import { shell } from './command.ts';
import { LaunchError } from './launch.ts';

export type Probes = Pick<Container, 'startupProbe' | 'livenessProbe' | 'readinessProbe'>;
type Probe = NonNullable<Probes['livenessProbe']>;
type Handler = Pick<Probe, 'exec' | 'httpGet' | 'tcpSocket'>;

/**
 * Describes where a probe connects. `host` is the host to connect to. `portOf` maps the port in a Mesos
 * health check to the port that the probe connects to.
 */
interface Target {
  host: { host?: string };
  portOf: (port: number) => number;
}

/**
 * The address and port to probe for a task that has no network namespace of its own. As in Mesos, probes
 * connect to 127.0.0.1.
 */
const loopback: Target = { host: { host: '127.0.0.1' }, portOf: (port) => port };

/**
 * Returns where to send health checks for a task that has its own network namespace. Mesos would connect to
 * 127.0.0.1 inside that namespace, but entering the namespace takes a new process for each check. Gantry
 * connects to the task's IP address instead.
 *
 * The task listens on container ports at that address, but some frameworks put the host port in the check.
 * Such a port is translated: with the mapping 31000:80, a check of port 31000 goes to port 80.
 */
function ownAddress(ports: Container['ports'] = []): Target {
  const isOwn = (port: number): boolean => ports.some(({ containerPort }) => containerPort === port);
  const leading = (port: number) => ports.find(({ hostPort }) => hostPort === port)?.containerPort;
  return { host: {}, portOf: (port) => (isOwn(port) ? port : (leading(port) ?? port)) };
}

/**
 * The probe timeout for a Mesos check whose timeout is 0. In Mesos, 0 means no time limit, so this timeout is
 * very long.
 */
const noTimeoutSeconds = 86_400;

/**
 * Converts a Mesos task's checks to Kubernetes probes. `isIsolated` is true if the task has its own network
 * namespace. The probes then connect to the task's own IP address and container ports (`ports`).
 */
export function probesOf(
  { health_check: health, check }: TaskInfo,
  { isIsolated, ports }: { isIsolated: boolean; ports: Container['ports'] },
): Probes {
  const target = isIsolated ? ownAddress(ports) : loopback;
  if (health) return healthProbes(health, target);
  return check ? { readinessProbe: probe(check, 'check', target) } : {};
}

function healthProbes(health: HealthCheck, target: Target): Probes {
  const asked = probe(health, 'health_check', target);
  const failures = Math.max(1, health.consecutive_failures ?? 3);
  const { grace_period_seconds: grace = 10 } = health;
  const forgiven = Math.ceil(Math.max(0, grace - asked.initialDelaySeconds) / asked.periodSeconds);
  const again = { ...asked, initialDelaySeconds: 0 };
  return {
    startupProbe: { ...asked, failureThreshold: forgiven + failures },
    readinessProbe: { ...again, failureThreshold: 1 },
    livenessProbe: { ...again, failureThreshold: failures },
  };
}

function probe(check: HealthCheck | CheckInfo, path: string, target: Target): Probe {
  const { delay_seconds: delay = 15, interval_seconds: interval = 10, timeout_seconds: timeout = 20 } = check;
  return {
    ...handler(check, path, target),
    initialDelaySeconds: Math.ceil(delay),
    periodSeconds: Math.max(1, Math.ceil(interval)),
    timeoutSeconds: timeout === 0 ? noTimeoutSeconds : Math.max(1, Math.ceil(timeout)),
    successThreshold: 1,
    failureThreshold: 1,
  };
}

function handler(
  { command, http, tcp }: HealthCheck | CheckInfo,
  path: string,
  { host, portOf }: Target,
): Handler {
  if (http) {
    const scheme = http.scheme?.toLowerCase() === 'https' ? 'HTTPS' : 'HTTP';
    return { httpGet: { ...host, port: portOf(http.port), path: http.path ?? '/', scheme } };
  }
  if (tcp) return { tcpSocket: { ...host, port: portOf(tcp.port) } };
  const words = command && commandLineOf('command' in command ? command.command : command);
  if (words?.length) return { exec: { command: words } };
  throw new LaunchError(`${path}: must specify one of command, http or tcp`);
}

function commandLineOf({ value, shell: isShell = true, arguments: words = [] }: CommandInfo): string[] {
  if (value === undefined) return [];
  return isShell ? [...shell, value] : [value, ...words.slice(1)];
}
