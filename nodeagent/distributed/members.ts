/**
 * Reads the addresses of a distributed job's members from the job's EndpointSlices, and derives the
 * environment variables of a member. Pure functions.
 *
 * Invariant: the node's DNS server answers from the same slices. Once `findMembers` has succeeded, the name
 * of every member resolves on this node, and none resolves to a task of an earlier attempt.
 */

import { leaderPortName } from '../../api/kinds/names.ts';
import type { EndpointSlice, Task } from '../../api/kinds/resources.ts';
import { memberHostName } from '../../api/kinds/tasks/task-address.ts';
import type { HostAlias } from '../../api/kinds/tasks/task-dns.ts';
import { controllerOf } from '../../api/meta/object-meta.ts';

export interface Members {
  /** The address of each member, by index. */
  addresses: string[];
  leaderPort: number;
}

/** Returns the members of the task's attempt, or a message that says what the task has to wait for. */
export function findMembers(task: Task, slices: readonly EndpointSlice[]): Members | { waitsFor: string } {
  const { job, attempt = 0, distributed } = task.spec;
  const isOwn = (slice: EndpointSlice): boolean => controllerOf(slice)?.uid === controllerOf(task)?.uid;
  const endpoints = slices.filter(isOwn).flatMap(({ addressType, ports, endpoints: all }) =>
    all.map(({ hostname, targetRef, addresses: [address] }) => ({
      index: Number(hostname),
      isCurrent: targetRef?.name === `${job}-${hostname}-${attempt}`,
      address,
      addressType,
      ports,
    })),
  );
  // As in DNS, dual-stack members use IPv4.
  const family = endpoints.some(({ addressType }) => addressType === 'IPv4') ? 'IPv4' : 'IPv6';
  const usable = endpoints.filter(({ isCurrent, addressType }) => isCurrent && addressType === family);
  const members = new Map(usable.map((endpoint) => [endpoint.index, endpoint]));
  const addresses: string[] = [];
  for (let index = 0; index < (distributed?.members ?? 0); index++) {
    const address = members.get(index)?.address;
    if (address === undefined) return { waitsFor: `member ${index} of job ${job} to get an address` };
    addresses.push(address);
  }
  if (!slices.every(isOwn) || endpoints.some(({ isCurrent }) => !isCurrent))
    return { waitsFor: `the removal of the DNS names of earlier members of job ${job}` };
  const leaderPort = members.get(0)?.ports.find(({ name }) => name === leaderPortName)?.port;
  return leaderPort === undefined ? { waitsFor: `the leader's port` } : { addresses, leaderPort };
}

/**
 * Returns the hostnames of the other members, for /etc/hosts. MPI and PyTorch look them up, and would otherwise
 * ask the upstream DNS server, and wait for a timeout if there is none. Members that share this member's address
 * are left out, because mpirun would take them for its own host and refuse the host file.
 */
export function otherMemberHosts({ job, index: own = 0 }: Task['spec'], { addresses }: Members): HostAlias[] {
  return addresses
    .map((ip, index) => ({ ip, hostnames: [memberHostName({ job, index } as Task['spec']) ?? ''] }))
    .filter(({ ip }) => ip !== addresses[own]);
}

/**
 * Returns the variables of a member. PyTorch's `env://` initialization reads RANK, WORLD_SIZE and MASTER_*.
 * torchrun reads the default of each of its flags from a PET_* variable.
 */
export function memberVariables(
  { index = 0, attempt = 0, terminationGracePeriodSeconds, distributed }: Task['spec'],
  { addresses, leaderPort }: Members,
): Record<string, string> {
  const [leader = ''] = addresses;
  const { members = 1, processesPerMember = 1 } = distributed ?? {};
  return {
    GANTRY_RESTART_COUNT: `${attempt}`,
    GANTRY_MEMBER_ADDRESSES: addresses.join(','),
    RANK: `${index}`,
    LOCAL_RANK: '0',
    WORLD_SIZE: `${members}`,
    MASTER_ADDR: leader,
    MASTER_PORT: `${leaderPort}`,
    PET_NNODES: `${members}`,
    PET_NODE_RANK: `${index}`,
    PET_NPROC_PER_NODE: `${processesPerMember}`,
    PET_MASTER_ADDR: leader,
    PET_MASTER_PORT: `${leaderPort}`,
    // By default, torchrun kills its processes 30 seconds after it has passed SIGTERM on to them.
    TORCH_ELASTIC_SHUTDOWN_TIMEOUT: `${terminationGracePeriodSeconds}`,
  };
}
