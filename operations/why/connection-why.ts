/** `gantry why connection CLIENT SERVER [PORT]`: whether network policies let one task connect to another, and which of their rules decides. */

import {
  type ConnectionVerdict,
  judgeConnection,
  type Party,
  type SideVerdict,
} from '../../api/kinds/networking/policies/connection.ts';
import type { Protocol } from '../../api/kinds/networking/policies/network-policy.ts';
import { ownAddresses } from '../../api/kinds/networking/policies/peer-groups.ts';
import { Namespace, NetworkPolicy, Task } from '../../api/kinds/resources.ts';
import { taskAddress, taskAddresses } from '../../api/kinds/tasks/task-address.ts';
import { hasReason } from '../../api/meta/api-error.ts';
import type { CommandContext } from '../../cli/command.ts';
import type { Session } from '../../cli/session.ts';
import { canonicalAddress, familyOf } from '../../lib/ip-address.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { taskNamed } from '../objects/task-name.ts';

interface Port {
  protocol: Protocol;
  port: number;
}

const usage = 'gantry why connection CLIENT SERVER [PORT], as in: gantry why connection web db 5432';

export async function whyConnection(
  [client = '', server = '', port, ...more]: readonly string[],
  { session, json }: { session: Session; json: boolean },
  { io }: CommandContext,
): Promise<number> {
  if (server === '' || more.length > 0) throw new UsageError(`say between whom: ${usage}`);
  const [from, to] = inOneFamily(await partyNamed(client, session), await partyNamed(server, session));
  const ports = port === undefined ? declaredPorts(to) : [portNamed(port, to)];
  if (ports.length === 0) throw new UsageError(`${server} declares no ports: say which: ${usage}`);
  const { items: policies } = await session.client.list(NetworkPolicy);
  const verdicts = ports.map((each) => ({ ...each, ...judgeConnection({ from, to, ...each }, policies) }));
  if (json) {
    const answer = { from: nameOf(from), to: nameOf(to), ports: verdicts };
    io.out(`${JSON.stringify(answer, undefined, 4)}\n`);
    return 0;
  }
  for (const verdict of verdicts) io.out(explained(verdict, from, to));
  return 0;
}

/** A task, or the first of a job, also of another namespace (`db.shop`), or an address outside of the cluster. */
async function partyNamed(word: string, session: Session): Promise<Party> {
  if (familyOf(word)) return { address: canonicalAddress(word) };
  const { client, namespace } = session;
  const find = async (name: string, place: string): Promise<Task> =>
    client.get(Task, {
      namespace: place,
      name: await taskNamed(name, { ...session, client, namespace: place }),
    });
  const dot = word.lastIndexOf('.');
  const task = await find(word, namespace).catch((error: unknown) => {
    if (dot <= 0 || !hasReason(error, 'NotFound')) throw error;
    return find(word.slice(0, dot), word.slice(dot + 1));
  });
  const { metadata } = await client.get(Namespace, { name: task.metadata.namespace ?? '' });
  const { hostNetwork = true } = task.spec;
  const [address] = hostNetwork ? taskAddresses(task) : ownAddresses(task);
  if (address === undefined)
    throw new UsageError(`task ${task.metadata.name} has no address yet: gantry why ${word}`);
  return { address, task, namespaceLabels: metadata.labels ?? {} };
}

/** A connection is of one IP family: a task that has an address of each is looked at with that of the other side. */
function inOneFamily(from: Party, to: Party): [Party, Party] {
  const like = (party: Party, other: Party): Party => {
    const address = party.task && taskAddress(party.task, familyOf(other.address));
    return address === undefined ? party : { ...party, address };
  };
  return from.task ? [like(from, to), to] : [from, like(to, from)];
}

function declaredPorts({ task }: Party): Port[] {
  const ports = (task?.spec.containers ?? []).flatMap((container) => container.ports ?? []);
  return ports.map(({ protocol, containerPort: port }) => ({ protocol, port }));
}

/** `80`, `53/UDP` or `http`. */
function portNamed(text: string, { task }: Party): Port {
  const [word = '', protocol = 'TCP'] = text.split('/');
  const known = (task?.spec.containers ?? [])
    .flatMap((container) => container.ports ?? [])
    .find(({ name }) => name === word);
  if (known) return { protocol: known.protocol, port: known.containerPort };
  const number = Number(word);
  const isKnown = ['TCP', 'UDP', 'SCTP'].includes(protocol.toUpperCase());
  if (!isKnown || !/^\d+$/.test(word) || number < 1 || number > 65_535)
    throw new UsageError(
      `${JSON.stringify(text)} is no port: want 80, 53/UDP, or the name of one of the server's`,
    );
  return { protocol: protocol.toUpperCase() as Protocol, port: number };
}

function nameOf({ task, address }: Party): string {
  return task ? `${task.metadata.namespace}/${task.metadata.name}` : address;
}

function explained(
  { allowed, sides, protocol, port }: ConnectionVerdict & Port,
  from: Party,
  to: Party,
): string {
  const head = `${nameOf(from)} to ${nameOf(to)}, port ${port}/${protocol}: ${allowed ? 'allowed' : 'refused'}`;
  return [
    head,
    ...sides.map((side) => `  ${side.direction.toLowerCase().padEnd(8)} ${reasonOf(side, from, to)}`),
    '',
  ].join('\n');
}

function reasonOf(side: SideVerdict, from: Party, to: Party): string {
  const [own, other] = side.direction === 'Egress' ? [from, to] : [to, from];
  const name = own.task?.metadata.name ?? own.address;
  if (!side.allowed)
    return `refused: ${name} is selected by ${side.policies.join(', ')}, and no rule there names ${nameOf(other)} with this port`;
  switch (side.why) {
    case 'Rule':
      return `allowed by ${side.by.policy}, ${side.by.rule}`;
    case 'NotSelected':
      return `allowed: no policy selects ${name}`;
    case 'SharedNetwork':
      return `allowed: ${name} shares the network of its node, where policies do not hold`;
    case 'OwnNode':
      return `allowed: a task and its own node always reach each other`;
    case 'Itself':
      return 'allowed: a task always reaches itself';
    case 'Outside':
      return `not up to the cluster: ${name} is outside`;
  }
}
