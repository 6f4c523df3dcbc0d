/** What a task's runner passes to the parts that start, check and end the task's containers. */
import type { Happening } from '../../client/event-recorder.ts';
import type { Clock } from '../../lib/clock.ts';
import type { NodeFacts } from '../node/node-facts.ts';

export interface TaskContext {
  node: NodeFacts;
  save: () => Promise<void>;
  onEvent: (type: Happening['type'], reason: string, message: string) => void;
  clock: Clock;
}
