/** The steps that inject a fault. Durations are in seconds, and the node `busy` is the one on which a task changed last. */
import { Volume } from 'memfs';
import { kernel } from '../kernel/kernel.ts';
import { isNamed } from '../world/network.ts';
import type { World } from '../world/world.ts';

const endOf = (seconds: string | undefined): number => kernel.nowMs + Number(seconds) * 1000;
const hostsNamed = (world: World, names = '') =>
  world.hosts.filter(({ name }) => names.split(',').includes(name));
const processesNamed = (world: World, pattern = '') =>
  world.hosts.flatMap(({ processes }) => [...processes]).filter((process) => isNamed(process, pattern));

function loseVolumes(world: World, [name, downSeconds = '30']: string[]): void {
  const machine = world.machine(name)!;
  machine.powerOff(Number(downSeconds) * 1000);
  for (const path of machine.volumePaths()) {
    world.lostPaths.add(path);
    machine.disk.rmSync(path, { recursive: true });
  }
}

export const faults: Record<string, (world: World, words: string[]) => unknown> = {
  /** `crash s1/api`, or `crash controllers after-write 3` */
  crash(world, [process = '', , writes]) {
    if (writes) world.network.traps.push({ process, writesLeft: Number(writes), effect: 'crash' });
    else for (const each of processesNamed(world, process)) each.kill();
  },
  'lose-response': ({ network }, [process = '', , writes]) =>
    network.traps.push({ process, writesLeft: Number(writes), effect: 'lose-response' }),
  /** `stall controllers 10 tasks` */
  stall: ({ network }, [process = '', seconds, resource = 'all']) =>
    network.stalls.push({ process, resource, untilMs: endOf(seconds) }),
  /** `noise 10 30`: until the faults end, 10% of components' writes lose their response, and 30% of events are late. */
  noise({ network }, [loss, lag]) {
    network.noise = { loss: Number(loss) / 100, lag: Number(lag) / 100 };
  },
  pause(world, [process, seconds]) {
    for (const each of processesNamed(world, process)) each.pausedUntilMs = endOf(seconds);
  },
  partition(world, [hosts, seconds]) {
    for (const host of hostsNamed(world, hosts)) host.cutUntilMs = endOf(seconds);
  },
  'power-off'(world, [hosts, seconds]) {
    for (const host of hostsNamed(world, hosts)) host.powerOff(Number(seconds) * 1000);
  },
  /** `lose-volumes n1 5`: the node is back after 5 seconds, without its volumes. */
  'lose-volumes': loseVolumes,
  'lose-disk'(world, words) {
    loseVolumes(world, words);
    world.machine(words[0])!.disk = new Volume();
  },
  destroy(world, words) {
    loseVolumes(world, words);
    Object.assign(world.machine(words[0])!, { isGone: true, isDestroyed: true });
  },
  /** `clock n1 -300` sets the clock wrong until the faults end. */
  clock(world, [hosts, seconds]) {
    for (const host of hostsNamed(world, hosts)) host.clockOffsetMs = Number(seconds) * 1000;
  },
  outage: ({ outages }, [service = '', seconds]) => outages.set(service, endOf(seconds)),
  compact: async ({ objects: { store } }) => {
    const { revision, compactRevision } = await store.status();
    if (revision > compactRevision) await store.compact(revision);
  },
};

/** Ends the faults that have no duration. */
export function endFaults(world: World): void {
  world.network.traps = [];
  world.network.noise = { loss: 0, lag: 0 };
  for (const host of world.hosts) host.clockOffsetMs = 0;
}

export function hasFaults({ hosts, network, outages }: World): boolean {
  const pauses = hosts.flatMap(({ processes }) => [...processes].map(({ pausedUntilMs }) => pausedUntilMs));
  return (
    hosts.some((host) => !host.isReachable && !host.isGone) ||
    Math.max(...outages.values(), ...pauses, ...network.stalls.map(({ untilMs }) => untilMs)) > kernel.nowMs
  );
}
