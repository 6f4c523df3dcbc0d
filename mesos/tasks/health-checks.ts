/**
 * Mesos' checks as probes. A health check is asked twice: the readiness probe tells at once how it went, and the liveness
 * probe ends a task that has failed it often enough. Until it has passed once, the startup probe has the grace period. Pure.
 */
import type { Container } from '../../api/kinds/tasks/task-spec.ts';
import type { CheckInfo, CommandInfo, HealthCheck, TaskInfo } from '../../client/mesos/messages.ts';
import { shell } from './command.ts';
import { LaunchError } from './launch.ts';

export type Probes = Pick<Container, 'startupProbe' | 'livenessProbe' | 'readinessProbe'>;
type Probe = NonNullable<Probes['livenessProbe']>;
type Handler = Pick<Probe, 'exec' | 'httpGet' | 'tcpSocket'>;

/** Where a task is asked. */
interface Target {
  host: { host?: string };
  portOf: (port: number) => number;
}

/** As Mesos does it. */
const loopback: Target = { host: { host: '127.0.0.1' }, portOf: (port) => port };

/**
 * In a network of its own, a task is asked at its address: to reach its loopback takes a process each time. There are schedulers
 * that name the port of the node which leads to it.
 */
function ownAddress(ports: Container['ports'] = []): Target {
  const isOwn = (port: number): boolean => ports.some(({ containerPort }) => containerPort === port);
  const leading = (port: number) => ports.find(({ hostPort }) => hostPort === port)?.containerPort;
  return { host: {}, portOf: (port) => (isOwn(port) ? port : (leading(port) ?? port)) };
}

/** Mesos has no end for a check with a timeout of 0. */
const noTimeoutSeconds = 86_400;

/** `isIsolated`: in a network of its task's own, in which it has `ports` and an address. */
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
  const words = command && wordsOf('command' in command ? command.command : command);
  if (words?.length) return { exec: { command: words } };
  throw new LaunchError(`${path}: must have a command, http or tcp`);
}

function wordsOf({ value, shell: isShell = true, arguments: words = [] }: CommandInfo): string[] {
  if (value === undefined) return [];
  return isShell ? [...shell, value] : [value, ...words.slice(1)];
}
