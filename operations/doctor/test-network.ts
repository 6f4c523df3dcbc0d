/**
 * The network steps of `gantry doctor --test`: traffic between nodes, DNS and Services. Each node sends only to the
 * next one in a ring, so the work grows linearly with the number of nodes.
 */
import { taskNetworksCondition } from '../../api/kinds/names.ts';
import { Service } from '../../api/kinds/resources.ts';
import { conditionOf, isConditionTrue } from '../../api/meta/conditions.ts';
import { messageOf } from '../../lib/errors.ts';
import { familyOf } from '../../lib/ip-address.ts';
import {
  forEach,
  nameOf,
  type RunningNode,
  runScript,
  type ScriptResult,
  type TestContext,
} from './test-context.ts';
import { testService } from './test-objects.ts';
import type { Problem, TestStep } from './test-results.ts';
import { dnsScript, pathScript, serviceScript } from './test-scripts.ts';

export interface Path {
  from: RunningNode;
  to: RunningNode;
  /** The address of the task on `to`. */
  address: string;
}

const firewallAdvice =
  "run 'gantry doctor' on both machines; check the routes and firewalls between them (VXLAN needs UDP port 8473), and the namespace's NetworkPolicies";
const mtuAdvice =
  "compare the MTU in 'ip link' on both machines with that of the network between them; after you correct it, restart the agents";

const versionOf = (address: string): string => (address.includes(':') ? 'IPv6' : 'IPv4');
const inBrackets = (address: string): string => (address.includes(':') ? `[${address}]` : address);

/** Returns a ring for each IP family. A node that is alone in its family has a path to itself. */
export function ringPaths(nodes: readonly RunningNode[]): Path[] {
  const ends = nodes.flatMap((to) => to.addresses.map((address) => ({ to, address })));
  return [...Map.groupBy(ends, ({ address }) => familyOf(address)).values()].flatMap((ring) =>
    ring.map(({ to: from }, index) => ({ from, ...ring[(index + 1) % ring.length]! })),
  );
}

/** Tests the nodes on which exec works. `isOnlyNode` says that the cluster has no traffic between nodes. */
export async function testNetwork(
  context: TestContext,
  nodes: readonly RunningNode[],
  isOnlyNode: boolean,
): Promise<void> {
  const networked = nodes.filter((node) => supports(context, node, ['network', taskNetworksCondition]));
  context.onProgress('testing the traffic between nodes');
  const passed = isOnlyNode ? new Map() : await testPaths(context, networked);
  // Choose the endpoint on the best connected node, so that one broken node does not fail the step on all others.
  const [endpoint] = networked.toSorted((left, right) => (passed.get(right) ?? 0) - (passed.get(left) ?? 0));
  context.onProgress('testing DNS and Services');
  await testServices(context, nodes, endpoint);
}

/** Returns whether the node has the condition that a step needs. If not, records that the step is skipped. */
function supports({ results }: TestContext, tested: RunningNode, [step, type]: [TestStep, string]): boolean {
  const { conditions } = tested.node.status;
  if (isConditionTrue(conditions, type)) return true;
  results.skip(step, nameOf(tested), {
    message: conditionOf(conditions, type)?.message ?? `the node does not report the condition ${type}`,
    advice: `see the condition ${type} in 'gantry describe node'`,
  });
  return false;
}

/** Returns how many working paths begin or end at each node. */
async function testPaths(
  context: TestContext,
  nodes: readonly RunningNode[],
): Promise<Map<RunningNode, number>> {
  const { results, signal } = context;
  const passed = new Map<RunningNode, number>();
  await forEach(ringPaths(nodes), signal, async (path) => {
    const { from, to, address } = path;
    const version = versionOf(address);
    if (from === to)
      return results.skip('network', nameOf(from), {
        message: `no other node has a working task with an ${version} address`,
        advice: 'fix the problems of the other nodes, and run the test again',
      });
    const result = await attempt(context, from, [pathScript, inBrackets(address), to.task]);
    const [, size] = /^ok (\d+)$/.exec(result.stdout) ?? [];
    if (size !== undefined) {
      for (const end of [from, to]) passed.set(end, (passed.get(end) ?? 0) + 1);
      const message = `TCP and ${size}-byte packets reach the next node over ${version}`;
      return results.pass('network', nameOf(from), message);
    }
    const { message, advice } = pathProblem(result);
    results.add({
      check: 'network',
      status: 'failure',
      message: `from node ${nameOf(from)} to node ${nameOf(to)} over ${version}: ${message}`,
      advice,
      nodes: [nameOf(from), nameOf(to)],
    });
  });
  return passed;
}

function pathProblem(result: ScriptResult): Problem {
  const [step, size, largest] = result.stdout.split(' ');
  switch (step) {
    case 'tcp':
      return { message: `a task cannot connect over TCP${detailsOf(result)}`, advice: firewallAdvice };
    case 'udp':
      return { message: 'TCP works, but UDP gets no response', advice: firewallAdvice };
    case 'mtu':
      return {
        message: `the path's MTU is too small: packets of ${size} bytes are lost, and the largest that arrived had ${largest}`,
        advice: mtuAdvice,
      };
    case 'stream':
      return { message: 'a TCP connection opens, but stalls during a transfer', advice: mtuAdvice };
    default:
      return {
        message: `the test did not finish${detailsOf(result)}`,
        advice: "check that the first node has busybox and socat, and read 'journalctl -u gantry' there",
      };
  }
}

async function testServices(
  context: TestContext,
  nodes: readonly RunningNode[],
  endpoint: RunningNode | undefined,
): Promise<void> {
  const { client, run, results, signal } = context;
  const resolving = new Set(nodes.filter((node) => supports(context, node, ['dns', 'ServiceNames'])));
  const proxying = new Set(nodes.filter((node) => supports(context, node, ['services', 'ServiceAddresses'])));
  const recordForAll = (record: 'skip' | 'fail', problem: Problem): void => {
    for (const node of resolving) results[record]('dns', nameOf(node), problem);
    for (const node of proxying) results[record]('services', nameOf(node), problem);
  };
  if (!endpoint)
    return recordForAll('skip', {
      message: 'no node can run an endpoint with its own network',
      advice: `see the condition ${taskNetworksCondition} in 'gantry describe node'`,
    });
  let service: Service;
  try {
    service = await client.create(Service, testService(run, endpoint), { signal });
  } catch (error) {
    return recordForAll('fail', {
      message: `cannot create a Service: ${messageOf(error)}`,
      advice: `check your permissions and the quotas in namespace ${run.namespace}`,
    });
  }
  await forEach(nodes, signal, async (node) => {
    const targets = (service.spec.clusterIPs ?? []).flatMap((clusterIp) => {
      const isOfFamily = (address: string): boolean => familyOf(address) === familyOf(clusterIp);
      const address = endpoint.addresses.find(isOfFamily);
      return address && node.addresses.some(isOfFamily) ? { clusterIp, address } : [];
    });
    if (targets.length === 0)
      for (const step of ['dns', 'services'] as const)
        results.skip(step, nameOf(node), {
          message: `the task has no IP family in common with the Service and its endpoint on node ${nameOf(endpoint)}`,
          advice: 'give all nodes the IP families of the Service range',
        });
    await Promise.all(
      targets.flatMap(({ clusterIp, address }) => [
        // A node without a service proxy resolves the name to the endpoint.
        resolving.has(node) && testName(context, node, proxying.has(node) ? clusterIp : address),
        proxying.has(node) && testClusterIp(context, node, { clusterIp, endpoint }),
      ]),
    );
  });
}

async function testName(context: TestContext, node: RunningNode, address: string): Promise<void> {
  const { run, results } = context;
  const name = `${run.name}.${run.namespace}.svc.cluster.local`;
  const result = await attempt(context, node, [dnsScript, name, address]);
  if (result.exitCode === 0)
    return results.pass(
      'dns',
      nameOf(node),
      `a Service's name resolves to its ${versionOf(address)} address`,
    );
  results.fail('dns', nameOf(node), {
    message: `${name} does not resolve to ${address}${detailsOf(result)}`,
    advice: "run 'gantry doctor' on that machine; its firewall must let tasks reach port 53 of the node",
  });
}

async function testClusterIp(
  context: TestContext,
  node: RunningNode,
  { clusterIp, endpoint }: { clusterIp: string; endpoint: RunningNode },
): Promise<void> {
  const { results } = context;
  const result = await attempt(context, node, [serviceScript, inBrackets(clusterIp), endpoint.task]);
  if (result.exitCode === 0)
    return results.pass('services', nameOf(node), `a Service answers at its ${versionOf(clusterIp)} address`);
  results.fail('services', nameOf(node), {
    message: `the Service address ${clusterIp} does not lead to its endpoint on node ${nameOf(endpoint)}${detailsOf(result)}`,
    advice:
      "fix any failure of the step 'network' first; then check the controllers in 'gantry status', and 'nft list ruleset' on that machine",
  });
}

/** Runs a script, and reports a failure of exec as a failure of the script. */
function attempt(...args: Parameters<typeof runScript>): Promise<ScriptResult> {
  return runScript(...args).catch((error: unknown) => ({
    exitCode: 1,
    stdout: '',
    stderr: messageOf(error),
  }));
}

/** Returns the last line of the error output, without socat's time and process ID, so that equal errors merge. */
function detailsOf({ stderr }: ScriptResult): string {
  const line = (stderr.split('\n').at(-1) ?? '').replace(/^.* socat\[\d+\] \w (\w+\(.*\): )?/, '');
  return line === '' ? '' : ` (${line})`;
}
