/** Reads a service's replicas, resources and restart policy, from `deploy` or from the older keys beside it. */
import type { Fields, Value, Warn } from './value.ts';

export const deployKeys = [
  'deploy',
  'scale',
  'restart',
  'cpus',
  'cpu_quota',
  'cpu_period',
  'pids_limit',
  'mem_limit',
  'mem_reservation',
  'gpus',
] as const;

export interface Amounts {
  cpus: number | undefined;
  memoryBytes: number | undefined;
}

export interface Restart {
  at: Value;
  policy: 'no' | 'always' | 'on-failure';
  maxRetries: number | undefined;
}

export interface Deploy {
  mode: 'replicated' | 'global' | 'replicated-job';
  replicas: number;
  limits: Amounts;
  reservations: Amounts;
  /** The limit of processes and threads. -1 means none. */
  pids: number | undefined;
  gpus: number;
  restart: Restart | undefined;
  updateOrder: 'start-first' | 'stop-first' | undefined;
  updateParallelism: number | undefined;
}

export function readDeploy(service: Fields<(typeof deployKeys)[number]>, warn: Warn): Deploy {
  const deploy = service.deploy?.fields(
    ['mode', 'replicas', 'resources', 'restart_policy', 'update_config'],
    {
      keys: 'endpoint_mode labels placement rollback_config',
      warn,
    },
  );
  const resources = deploy?.resources?.fields(['limits', 'reservations']);
  const limits = resources?.limits?.fields(['cpus', 'memory', 'pids']);
  const reserved = resources?.reservations?.fields(['cpus', 'memory', 'devices'], {
    keys: 'generic_resources',
    warn,
  });
  const update = deploy?.update_config?.fields(['order', 'parallelism'], {
    keys: 'delay failure_action max_failure_ratio monitor',
    warn,
  });
  const pids = limits?.pids ?? service.pids_limit;
  const devices = [...(reserved?.devices?.list() ?? []), ...(service.gpus?.oneOrMore() ?? [])];
  return {
    mode: deploy?.mode?.oneOf(['replicated', 'global', 'replicated-job']) ?? 'replicated',
    replicas: (deploy?.replicas ?? service.scale)?.count() ?? 1,
    limits: {
      cpus: (limits?.cpus ?? service.cpus)?.number() ?? quotaCpus(service),
      memoryBytes: (limits?.memory ?? service.mem_limit)?.bytes(),
    },
    reservations: {
      cpus: reserved?.cpus?.number(),
      memoryBytes: (reserved?.memory ?? service.mem_reservation)?.bytes(),
    },
    pids: pids && (pids.text() === '-1' ? -1 : pids.count()),
    gpus: devices.reduce((sum, device) => sum + gpuCount(device, warn), 0),
    restart: deploy?.restart_policy
      ? readRestartPolicy(deploy.restart_policy, warn)
      : service.restart?.text()
        ? readRestart(service.restart)
        : undefined,
    updateOrder: update?.order?.oneOf(['start-first', 'stop-first']),
    updateParallelism: update?.parallelism?.count(),
  };
}

function quotaCpus({
  cpu_quota: quota,
  cpu_period: period,
}: Fields<'cpu_quota' | 'cpu_period'>): number | undefined {
  if (!quota || quota.text() === '-1') return undefined;
  const microseconds = (at: Value): number => (/^\d+$/.test(at.text()) ? at.count() : at.durationMs() * 1000);
  return microseconds(quota) / ((period && microseconds(period)) || 100_000);
}

function gpuCount(device: Value, warn: Warn): number {
  const fields = device.isText
    ? { count: device }
    : device.fields(['count', 'driver', 'capabilities'], { keys: 'device_ids options', warn });
  if (fields.driver && fields.driver.text() !== 'nvidia') {
    warn(fields.driver, 'only nvidia is supported, so the container does not get this device');
    return 0;
  }
  if (fields.count && !['all', '-1'].includes(fields.count.text())) return fields.count.count();
  warn(device, 'the container gets one GPU; set count to a number for more');
  return 1;
}

function readRestart(at: Value): Restart {
  const [word = '', retries] = at.text().split(':');
  const policy = at.with(word).oneOf(['no', 'always', 'on-failure', 'unless-stopped']);
  return {
    at,
    policy: policy === 'unless-stopped' ? 'always' : policy,
    maxRetries: retries === undefined ? undefined : at.with(retries).count(),
  };
}

function readRestartPolicy(at: Value, warn: Warn): Restart {
  const fields = at.fields(['condition', 'max_attempts'], { keys: 'delay window', warn });
  const condition = fields.condition?.oneOf(['none', 'on-failure', 'any', 'always', 'unless-stopped']);
  const policy = condition === 'none' ? 'no' : condition === 'on-failure' ? condition : 'always';
  return { at, policy, maxRetries: fields.max_attempts?.count() };
}
