/**
 * A minimal Mesos framework: launches five tasks on any available resources, prints their status updates, and
 * exits. It finds `gantry mesos` through the kubeconfig, or takes a master URL: first-framework.ts
 * http://127.0.0.1:5050
 */
import { framework } from '../../client/index.ts';

const wanted = 5;
const requests = { cpu: 0.1, memory: '32Mi' };
let started = 0;
/** The IDs of finished tasks. A set, because a status update can be delivered twice. */
const ended = new Set<string>();

await framework({ name: 'first-framework', master: process.argv[2] })
  .onRegistered(({ id }) => console.log(`registered as ${id}`))
  .onOffers((offers, { launch }) => {
    for (const offer of offers) {
      const room = Math.floor((offer.resources['cpu'] ?? 0) / requests.cpu);
      const count = Math.min(room, wanted - started);
      if (count === 0) continue;
      const tasks = Array.from({ length: count }, () => ({
        id: `task-${++started}`,
        command: 'echo "hello from $(hostname)"',
        requests,
      }));
      launch(offer, tasks);
    }
  })
  .onStatus(({ id, phase, hasEnded, message = '' }, { finish }) => {
    console.log(phase === 'Failed' ? `${id}: Failed, ${message}` : `${id}: ${phase}`);
    if (hasEnded) ended.add(id);
    if (ended.size === wanted) finish();
  })
  .run();
