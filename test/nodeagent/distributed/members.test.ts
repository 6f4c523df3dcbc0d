/** Tests that a member starts only when the endpoints that the controller publishes describe its attempt. */
import { expect, test } from 'vitest';
import type { EndpointSlice, Task } from '../../../api/kinds/resources.ts';
import { memberEndpointGroups } from '../../../controllers/networking/endpoints/desired-endpoints.ts';
import { findMembers, memberVariables, otherMemberHosts } from '../../../nodeagent/distributed/members.ts';

const ownedBy = (uid: string) => ({ ownerReferences: [{ uid, controller: true }] });
const port = { name: 'gantry-leader', protocol: 'TCP', containerPort: 29_500, hostPort: 21_000 };

function member(index: number, attempt: number, status: object = {}, spec: object = {}): Task {
  const containers = [{ name: 'main', ports: index === 0 ? [port] : [] }];
  const address = `10.0.${attempt}.${index}`;
  return {
    metadata: { name: `j-${index}-${attempt}`, ...ownedBy('job') },
    spec: {
      job: 'j',
      index,
      attempt,
      containers,
      distributed: { members: 2, processesPerMember: 4 },
      ...spec,
    },
    status: { phase: 'Pending', hostIP: address, addresses: [address], ...status },
  } as Task;
}

function slicesOf(tasks: Task[], owner = 'job'): EndpointSlice[] {
  return memberEndpointGroups(tasks).map(
    (group) => ({ metadata: ownedBy(owner), ...group }) as EndpointSlice,
  );
}

const [leader, worker] = [member(0, 1), member(1, 1)];
const old = [member(0, 0), member(1, 0)];

test("a member gets the leader's address and its allocated port", () => {
  const members = findMembers(worker, slicesOf([...old, leader, worker]));
  if (!('addresses' in members)) throw new Error(members.waitsFor);
  expect(memberVariables({ ...worker.spec, terminationGracePeriodSeconds: 90 }, members)).toMatchObject({
    RANK: '1',
    WORLD_SIZE: '2',
    MASTER_ADDR: '10.0.1.0',
    MASTER_PORT: '21000',
    PET_NPROC_PER_NODE: '4',
    GANTRY_RESTART_COUNT: '1',
    GANTRY_MEMBER_ADDRESSES: '10.0.1.0,10.0.1.1',
    TORCH_ELASTIC_SHUTDOWN_TIMEOUT: '90',
  });
});

test("a member's hosts file has the hostnames of the members with other addresses", () => {
  const members = { addresses: ['10.0.1.0', '10.0.1.1', '10.0.1.2', '10.0.1.1'], leaderPort: 1 };
  expect(otherMemberHosts({ ...worker.spec, hostname: 'j-1' }, members)).toEqual([
    { ip: '10.0.1.0', hostnames: ['j-0'] },
    { ip: '10.0.1.2', hostnames: ['j-2'] },
  ]);
});

test.each<[string, EndpointSlice[], string]>([
  ['the node has only the previous attempt', slicesOf(old), 'member 0'],
  ['the node has only an earlier job of the same name', slicesOf([leader, worker], 'earlier'), 'member 0'],
  ['an old name is left', [...slicesOf([leader, worker]), ...slicesOf([old[1]!])], 'earlier members'],
  ['the leader has no network yet', slicesOf([member(0, 1, {}, { hostNetwork: false }), worker]), 'member 0'],
])('a member waits if %s', (_, slices, waitsFor) => {
  expect(findMembers(worker, slices)).toEqual({ waitsFor: expect.stringContaining(waitsFor) });
});

test('a member has a DNS name before it is ready, and one that has exited blocks nobody', () => {
  const slices = slicesOf([member(0, 1, { phase: 'Succeeded' }), worker]);
  expect(slices.map(({ endpoints }) => endpoints[0]?.conditions.ready)).toEqual([false, true]);
  expect(findMembers(worker, slices)).toHaveProperty('addresses');
});
