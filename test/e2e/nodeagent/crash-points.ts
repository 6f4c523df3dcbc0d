/**
 * The points at which an agent is killed: before, during and after each change that it makes to the machine,
 * its records or the API server during one task's lifecycle, in order.
 */

export const phases = ['create', 'start', 'stop', 'delete'] as const;
export type Phase = (typeof phases)[number];
export type Moment = 'before' | 'during' | 'after';

export interface CrashPoint {
  phase: Phase;
  moment: Moment;
  /** The step, as `component.method`. The components are listed in crash-here.ts. */
  step: string;
  /** The required state of the task's only container. If unset, any state matches. */
  life?: string;
}

const hooks = [
  'ports',
  'devices',
  'image',
  'process',
  'network',
  'users',
  'environment',
  'limits',
  'log',
  'volumes',
  'names',
  'termination',
  'fence',
  'cgroup',
];

function around(phase: Phase, step: string, life?: string): CrashPoint[] {
  return (['before', 'after'] as const).map((moment) => ({ phase, moment, step, ...(life ? { life } : {}) }));
}

/** Returns the crash points of a slow step: before, during and after it. */
function through(phase: Phase, step: string, life?: string): CrashPoint[] {
  const [before, after] = around(phase, step, life) as [CrashPoint, CrashPoint];
  return [before, { ...before, moment: 'during' }, after];
}

export const crashPoints: readonly CrashPoint[] = [
  ...hooks.map((hook): CrashPoint => ({ phase: 'create', moment: 'before', step: `hook.${hook}` })),
  ...through('create', 'networks.ensure'),
  { phase: 'create', moment: 'during', step: 'hook.volumes' },
  ...around('create', 'records.save', 'starting'),
  ...through('create', 'runtime.create'),
  ...through('start', 'runtime.start'),
  ...around('start', 'records.save', 'running'),
  ...around('start', 'client.patch', 'Running'),
  ...through('stop', 'runtime.signal'),
  ...around('stop', 'records.save', 'signalled'),
  ...around('stop', 'records.save', 'ended'),
  ...through('stop', 'runtime.delete'),
  ...through('delete', 'cgroups.remove'),
  ...around('delete', 'fence.unlist'),
  ...through('delete', 'networks.remove'),
  ...around('delete', 'records.save', 'cleaned'),
  ...around('delete', 'client.delete'),
  ...around('delete', 'records.remove'),
];

export function nameOf({ moment, step, life }: CrashPoint): string {
  return `${moment} ${step}${life === undefined ? '' : ` (${life})`}`;
}
