/**
 * Runs a NodeMaintenance with the real API server, scheduler and controllers on a virtual clock, and compares its
 * duration with a lower bound. Arguments: the number of nodes (1000), and a seed (1).
 *
 * Each node holds one replica of each of two services, chosen at random. Replicas cannot run anywhere else, as with
 * local data, so each is down for the whole update of its node, and only the budgets limit the round.
 */
import { NodeMaintenance } from '../../api/kinds/resources.ts';
import { isServing } from '../../api/kinds/tasks/task-phase.ts';
import { testCluster } from '../../cluster/testing/test-cluster.ts';
import { type Random, seededRandom, shuffled } from '../../lib/random.ts';
import { Fleet } from '../../test/controllers/nodes/node-maintenance/fleet.ts';
import type { Table } from '../kit/table.ts';

interface Service {
  name: string;
  nodes: string[];
  maxUnavailable: number;
}

const minuteMs = 60_000;
const startupMs = 10_000;

export async function run([count = '1000', seed = '1']: string[]): Promise<Table> {
  const random = seededRandom(Number(seed));
  const nodes = Array.from({ length: Number(count) }, (_, index) => `n${index}`);
  const updateMs = new Map(nodes.map((name) => [name, (2.5 + random.next()) * minuteMs]));
  const services = [...partition('a', nodes, random), ...partition('b', nodes, random)];
  const cluster = await testCluster();
  const fleet = new Fleet(cluster);
  fleet.commandMs = (node) => updateMs.get(node)!;
  await populate(fleet, nodes, services);
  fleet.startupMs = startupMs;
  const violations = countViolations(fleet, services);
  const startMs = cluster.clock.now();
  await fleet.maintain({ concurrency: '100%', drain: { allowDowntime: true } });
  await fleet.until(() => fleet.commands.length >= nodes.length, 600 * minuteMs);
  await fleet.until(
    async () => (await fleet.client.get(NodeMaintenance, { name: 'patch' })).status.phase === 'Complete',
    60 * minuteMs,
  );
  await fleet.until(() => services.every(({ name, nodes }) => fleet.serving(name) === nodes.length));
  const tookMs = cluster.clock.now() - startMs;
  await fleet.stop();
  await cluster.stop();
  const downtimeMs = ({ nodes }: Service): number =>
    nodes.reduce((sum, node) => sum + updateMs.get(node)! + startupMs, 0);
  const boundMs = Math.max(...services.map((service) => downtimeMs(service) / service.maxUnavailable));
  return {
    title: `Maintenance of ${count} nodes with ${services.length} disruption budgets`,
    columns: ['updates', 'violations', 'minutes', 'lower bound', 'above the bound, %'],
    rows: [
      [
        fleet.commands.length,
        violations(),
        tookMs / minuteMs,
        boundMs / minuteMs,
        (tookMs / boundMs - 1) * 100,
      ],
    ],
    notes: ["The bound is the largest quotient of a service's total downtime and its maxUnavailable."],
  };
}

/** Divides the nodes among services of 20 to 100 replicas, of which a tenth may be unavailable. */
function partition(prefix: string, all: readonly string[], random: Random): Service[] {
  const services: Service[] = [];
  for (const left = shuffled(all, random); left.length > 0;) {
    const nodes = left.splice(0, 10 * (2 + Math.floor(random.next() * 9)));
    services.push({
      name: `${prefix}${services.length}`,
      nodes,
      maxUnavailable: Math.ceil(nodes.length / 10),
    });
  }
  return services;
}

async function populate(fleet: Fleet, nodes: readonly string[], services: readonly Service[]): Promise<void> {
  for (const node of nodes) {
    const own = services.filter((service) => service.nodes.includes(node));
    await fleet.addNode(node, Object.fromEntries(own.map(({ name }) => [name, 'true'])));
  }
  await fleet.restartControllers();
  for (const [index, { name, nodes, maxUnavailable }] of services.entries())
    await fleet.addService(name, {
      replicas: nodes.length,
      job: { disruption: { maxUnavailable }, update: { maxSurge: 0, maxUnavailable: 1 } },
      task: { nodeSelector: { [name]: 'true' } },
      // The port keeps two replicas off the same node.
      container: { ports: [{ name: 'main', containerPort: 8000 + index, hostPort: 8000 + index }] },
    });
}

/** Checks the budget after every change that takes a task out of service. */
function countViolations(fleet: Fleet, services: readonly Service[]): () => number {
  let violations = 0;
  fleet.tasks.onChange(({ type, object }) => {
    const service = services.find(({ name }) => name === object.spec.job);
    if (!service || (type !== 'deleted' && isServing(object))) return;
    if (service.nodes.length - fleet.serving(service.name) > service.maxUnavailable) violations++;
  });
  return () => violations;
}
