/**
 * Gantry's scheduler as a library, for programs that place their own tasks on Mesos offers or on any other
 * kind of node:
 *
 *   import { taskScheduler } from 'gantry/scheduler';
 *   const { assignments, unplaced } = taskScheduler({ fitness: { pack: ['cpu'] } }).scheduleOnce(tasks, offers);
 */
export type { Offer, PortRange, Quantities } from '../../client/framework/offer.ts';
export type {
  PluginAmounts,
  PluginNode,
  PluginTask,
  SchedulerPlugin,
} from '../../client/scheduler-plugin.ts';
export type { Assigned, Assigned as AssignedTask, Assignment } from './assignments.ts';
export type { Fitness } from './fitness.ts';
export type { NodeGroup, ScalingDecision } from './node-groups.ts';
export { offersOf } from './node-offers.ts';
export type { Constraint, TaskRequest } from './task-request.ts';
export {
  type SchedulingResult,
  type TaskScheduler,
  type TaskSchedulerOptions,
  taskScheduler,
  type Unplaced,
  type Unplaced as UnplacedTask,
} from './task-scheduler.ts';
