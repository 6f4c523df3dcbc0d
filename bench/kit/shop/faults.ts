/**
 * The faults of the `chaos` benchmark. A fault ends by itself, as when the power returns, and never repairs anything
 * that Gantry should repair.
 */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import type { SeparateMachine } from '../../../test/kit/world/separate-machine.ts';
import type { Shop } from './shop.ts';

export interface FaultScope {
  shop: Shop;
  /** The machines whose components may be killed. */
  killable: SeparateMachine[];
  pick<T>(choices: readonly T[]): T;
  /** Records what the fault acts on. */
  announce(target: string): void;
  /** Waits for as long as the fault lasts. */
  hold(): Promise<void>;
}

export const faults: Record<string, (scope: FaultScope) => Promise<void>> = {
  'kill-component': async ({ killable, pick, announce }) => {
    const machine = pick(killable);
    const name = pick(Object.keys(machine.parts).sort());
    announce(`${name} on ${machine.name}`);
    process.kill(machine.parts[name]!, 'SIGKILL');
  },
  'kill-task': async ({ shop, pick, announce }) => {
    const job = pick(['db', 'db', 'redis', 'web', 'worker']);
    announce(job);
    const pid = firstProcessOf(await shop.exec(job, 'readlink /proc/self/ns/pid'));
    // The kernel kills the rest of a PID namespace when its first process dies.
    process.kill(pid, 'SIGKILL');
  },
  'power-cut': async (scope) => {
    const machine = await pickMachine(scope, scope.killable);
    await machine.cutPower();
    await scope.hold();
    await scope.shop.cluster.boot(machine);
  },
  'quorum-loss': async ({ shop: { cluster }, killable, announce, hold }) => {
    const servers = cluster.servers.filter((server) => killable.includes(server));
    announce(servers.map(({ name }) => name).join(' and '));
    await Promise.all(servers.map((server) => server.cutPower()));
    await hold();
    await Promise.all(servers.map((server) => cluster.boot(server)));
  },
  partition: async (scope) => {
    const machine = await pickMachine(scope);
    await machine.plug('down');
    await scope.hold();
    await machine.plug('up');
  },
  freeze: async (scope) => {
    const machine = await pickMachine(scope);
    await machine.signalAll('STOP');
    await scope.hold();
    await machine.signalAll('CONT');
  },
  drain: async (scope) => {
    const { name } = await pickMachine(scope);
    await scope.shop.cluster.gantry('drain', name);
    await scope.shop.cluster.gantry('uncordon', name);
  },
};

/** Prefers the machine of the database, where a fault can lose data. */
async function pickMachine(
  { shop, pick, announce }: FaultScope,
  machines = shop.cluster.machines,
): Promise<SeparateMachine> {
  const database = await shop.machineOf('db');
  const any = pick(machines);
  const machine = pick([any, machines.includes(database) ? database : any]);
  announce(machine === database ? `${machine.name} (database)` : machine.name);
  return machine;
}

/** Returns the PID on this host of the first process of a container's PID namespace, such as `pid:[4026532001]`. */
function firstProcessOf(namespace: string): number {
  const pid = readdirSync('/proc').find((name) => {
    try {
      if (readlinkSync(`/proc/${name}/ns/pid`) !== namespace) return false;
      return /^NSpid:\t\d.*\t1$/m.test(readFileSync(`/proc/${name}/status`, 'utf8'));
    } catch {
      return false;
    }
  });
  if (!pid) throw new Error(`no container has the namespace ${namespace}`);
  return Number(pid);
}
