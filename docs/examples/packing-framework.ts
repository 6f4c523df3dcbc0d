/**
 * A Mesos framework that uses Gantry's scheduler library to place three workers, each on a different node and
 * with one host port. Outside this repository, import from 'gantry' and 'gantry/scheduler'.
 */
import { framework } from '../../client/index.ts';
import { taskScheduler } from '../../scheduler/library/index.ts';

const worker = {
  command: 'echo "listens on $PORT"',
  requests: { cpu: 0.1, memory: '32Mi' },
  ports: 1,
  labels: { app: 'worker' },
  constraints: [{ uniqueBy: 'kubernetes.io/hostname' }],
};
const waiting = new Map(['a', 'b', 'c'].map((id) => [id, { id, ...worker }]));
const running = new Set<string>();
const scheduler = taskScheduler({ fitness: { pack: ['cpu'] } });

await framework({ name: 'workers', master: process.argv[2] })
  .onOffers((offered, { launch }) => {
    const { assignments, unplaced } = scheduler.scheduleOnce([...waiting.values()], offered);
    for (const { node, offers, tasks } of assignments) {
      launch(
        offers,
        tasks.map((task) => ({ ...task, env: { PORT: String(task.ports[0]) } })),
      );
      for (const { id } of tasks) {
        waiting.delete(id);
        running.add(id);
        console.log(`${id} goes to ${node}`);
      }
    }
    for (const { task, message } of unplaced) console.log(`${task.id} waits: ${message}`);
  })
  .onStatus(({ id, phase, hasEnded, message }, { finish }) => {
    if (!hasEnded) return;
    console.log(`${id}: ${phase}, ${message}`);
    scheduler.ended(id);
    running.delete(id);
    if (waiting.size + running.size === 0) finish();
  })
  .run();
