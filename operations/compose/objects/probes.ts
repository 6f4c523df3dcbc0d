/**
 * Turns a health check into probes. Docker never restarts an unhealthy container, so there is no liveness probe.
 * A startup probe finds the first success at once, instead of after the check's interval.
 */
import type { ComposeService, HealthCheck } from '../file/service.ts';
import type { Json } from './compose-object.ts';

/** The startup probe's failure threshold. It is high, so that the probe does not interrupt a long first data import. */
const startupAttempts = 86_400;

/**
 * Matches checks that run a database client. The official database images initialize their data with a temporary
 * server, which passes such checks. Probing each second would find it, and start the dependents too early.
 */
const findsTemporaryServer = /\b(mysql(admin)?|mariadb|mongo(sh)?|psql)\b/;

/** Makes `pg_isready` connect over TCP, on which the temporary server that initializes PostgreSQL does not listen. */
function overTcp(command: readonly string[]): string[] {
  if (/\s(-h|--host)/.test(command.join(' '))) return [...command];
  if (command[0]?.endsWith('pg_isready')) return command.toSpliced(1, 0, '-h', '127.0.0.1');
  return command.map((word) => word.replace(/\bpg_isready(?= |$)/, '$& -h 127.0.0.1'));
}

/** Returns the seconds after which Docker would mark a container as unhealthy if it has never passed its check. */
export function unhealthyAfterSeconds({ startPeriodMs, intervalMs, retries }: HealthCheck): number {
  return Math.ceil((startPeriodMs + intervalMs * retries) / 1000);
}

export function probesOf({ healthCheck, environment }: ComposeService): Json {
  if (!healthCheck) return {};
  const { intervalMs, timeoutMs, retries, startIntervalMs } = healthCheck;
  // Escape only the `$(NAME)` of defined variables. In a probe, the agent expands no others, and leaves $$ alone.
  const command = healthCheck.command.map((word) =>
    word.replace(/\$\(([^)]*)\)/g, (written, name: string) =>
      environment.has(name) ? `$${written}` : written,
    ),
  );
  const probe = (words: string[], periodMs: number, failureThreshold: number): Json => ({
    exec: { command: words },
    periodSeconds: Math.ceil(periodMs / 1000),
    timeoutSeconds: Math.ceil(timeoutMs / 1000),
    failureThreshold,
  });
  const firstIntervalMs =
    startIntervalMs || (findsTemporaryServer.test(command.join(' ')) ? intervalMs : 1000);
  return {
    startupProbe: probe(overTcp(command), firstIntervalMs, startupAttempts),
    readinessProbe: probe(command, intervalMs, retries),
  };
}
