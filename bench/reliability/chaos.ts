/**
 * A soak test with real faults: the shop and a scheduled pipeline on three servers and a node. It exits with 1 if an
 * acknowledged row is lost, the cluster does not recover by itself, a pipeline run fails, or a component's memory grows.
 */
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import type { Workflow } from '../../api/kinds/resources.ts';
import { systemClock as clock, sleep } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { tryParseJson } from '../../lib/json.ts';
import { poll } from '../../lib/poll.ts';
import { type Random, seededRandom, shuffled } from '../../lib/random.ts';
import type { Problem, ProblemList } from '../../operations/why/problems.ts';
import type { SeparateMachine } from '../../test/kit/world/separate-machine.ts';
import { residentBytes } from '../kit/process-usage.ts';
import { faults } from '../kit/shop/faults.ts';
import { memoryTrend } from '../kit/shop/memory-trend.ts';
import { fillRaftLog } from '../kit/shop/raft-log.ts';
import { Shop } from '../kit/shop/shop.ts';
import { logProgress, onShopCluster } from '../kit/shop/shop-cluster.ts';
import type { Table } from '../kit/table.ts';
import { UsageError } from '../kit/usage-error.ts';

const kit = join(import.meta.dirname, '../kit/shop');
/** Shorter than a node's lease, longer than the lease, and long enough for its tasks to be replaced. */
const faultSeconds = [5, 30, 90];
const recovery = { clock, intervalMs: 3000, timeoutMs: 420_000 };
/** A job that works again stays Degraded for one of these reasons, for up to ten minutes after its last crash. */
const recentCrashReasons = ['RepeatedOutages', 'CrashLoopBackOff', 'Restarted'];
const forgetCrashesMs = 600_000;
/** A trend needs two samples in each quarter. */
const minSamples = 8;

/** Runs the benchmark. Flags: `--minutes 120` and `--seed 1`. Arguments limit it to the faults with these names. */
export async function run(args: string[]): Promise<Table[]> {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: { minutes: { type: 'string', default: '120' }, seed: { type: 'string', default: '1' } },
  });
  const [minutes, seed] = [Number(values.minutes), Number(values.seed)];
  if (!(minutes > 0 && Number.isInteger(seed)))
    throw new UsageError('--minutes must be a positive number, and --seed an integer');
  const known = Object.keys(faults);
  const unknown = positionals.find((name) => !known.includes(name));
  if (unknown) throw new UsageError(`unknown fault "${unknown}"; choose from ${known.join(', ')}`);

  return onShopCluster({ servers: 3, nodes: 1, serversHaveAgents: true }, async (cluster) => {
    await fillRaftLog(cluster);
    const shop = new Shop(cluster);
    await shop.deploy();
    await shop.set('pvc/db-data', '/spec/resources/requests/storage', `${256 + Math.ceil(minutes)}Mi`);
    await shop.gantry('apply', '-f', join(kit, 'pipeline.yaml'));
    const soak = new Soak(shop, seededRandom(seed));
    await soak.run(positionals.length > 0 ? positionals : known, minutes);
    if (soak.failures.length > 0) {
      process.exitCode = 1;
      logProgress(`the logs of the components are in ${cluster.saveLogs()}`);
    }
    return soak.tables();
  });
}

class Soak {
  readonly failures: string[] = [];
  readonly #shop: Shop;
  readonly #random: Random;
  readonly #startMs = clock.monotonicMs();
  readonly #faultRows: Table['rows'] = [];
  readonly #memoryRows: Table['rows'] = [];
  /** Samples in MiB, by component and measure, and then by PID. */
  readonly #memory: Record<string, Record<number, number[]>> = {};
  /** The scheduled times of the pipeline runs that Gantry has reported as complete. */
  readonly #completeRuns = new Set<string>();
  readonly #pidsThatLed = new Set<number>();
  #verifiedOrders = 0;

  constructor(shop: Shop, random: Random) {
    this.#shop = shop;
    this.#random = random;
  }

  get #minute(): number {
    return (clock.monotonicMs() - this.#startMs) / 60_000;
  }

  /** Stops at the first failure. Every fault occurs once before any occurs again. */
  async run(names: string[], minutes: number): Promise<void> {
    // Restarts would hide a leak, so the components of one server live for the whole run.
    const { servers, machines } = this.#shop.cluster;
    const database = await this.#shop.machineOf('db');
    const spared = servers.find((server) => server !== database)!;
    const killable = machines.filter((machine) => machine !== spared);
    try {
      for (let round: string[] = []; this.#minute < minutes;) {
        if (round.length === 0) round = shuffled(names, this.#random);
        await this.#inject(round.shift()!, killable);
        await this.#sampleMemory(spared);
      }
      await this.#awaitRecovery('the last fault', { toleratesRecentCrashes: false });
      const before = this.#completeRuns.size;
      if (!(await poll(() => this.#readRuns().then(() => this.#completeRuns.size > before), recovery)))
        throw new Error(
          `the pipeline has stopped:\n${await this.#shop.gantry('why', 'cronworkflow/report')}`,
        );
      await this.#verifyRows();
    } catch (error) {
      this.failures.push(messageOf(error));
    }
    this.#judgeMemory();
  }

  async #inject(name: string, killable: SeparateMachine[]): Promise<void> {
    const shop = this.#shop;
    const pick = <T>(choices: readonly T[]): T => shuffled(choices, this.#random)[0]!;
    const [minute, firstVisit] = [this.#minute, shop.visits.length];
    let title = name;
    await faults[name]!({
      shop,
      killable,
      pick,
      announce: (target) => logProgress((title = `${name}: ${target}`)),
      hold: () => sleep(clock, pick(faultSeconds) * 1000),
    });
    const end = this.#minute;
    await this.#awaitRecovery(title, { toleratesRecentCrashes: true });
    const recoverySeconds = Math.round((this.#minute - end) * 60);
    const failed = shop.visits.slice(firstVisit).filter(({ error }) => error).length;
    this.#faultRows.push([title, minute, Math.round((end - minute) * 60), recoverySeconds, failed]);
    await this.#verifyRows();
    logProgress(`recovered in ${recoverySeconds} s; ${failed} visits failed`);
  }

  /** Waits until customers are served through every node, every component works and no problem is listed. */
  async #awaitRecovery(
    fault: string,
    { toleratesRecentCrashes }: { toleratesRecentCrashes: boolean },
  ): Promise<void> {
    await this.#shop.requireService(fault).catch(async (error: Error) => {
      throw new Error(`${error.message}\n${await this.#shop.gantry('why')}`);
    });
    const { visitor } = this.#shop.cluster;
    const isTolerated = ({ health: { state, reason } }: Problem): boolean =>
      toleratesRecentCrashes && state === 'Degraded' && recentCrashReasons.includes(reason);
    const timeoutMs = recovery.timeoutMs + (toleratesRecentCrashes ? 0 : forgetCrashesMs);
    await poll(
      async (isLast) => {
        const [status, why] = [
          await visitor.tryGantry('status'),
          await visitor.tryGantry('why', '-o', 'json'),
        ];
        const list = tryParseJson<ProblemList>(why.stdout);
        if (status.exitCode === 0 && list?.problems.every(isTolerated)) return true;
        if (isLast)
          throw new Error(`no recovery after ${fault}:\n${status.stdout}\n${why.stdout}${why.stderr}`);
        return false;
      },
      { ...recovery, timeoutMs },
    );
  }

  async #readRuns(): Promise<void> {
    const { items }: { items: Workflow[] } = JSON.parse(
      await this.#shop.gantry('get', 'workflows', '-o', 'json'),
    );
    for (const { metadata, status } of items) {
      if (status?.phase === 'Failed')
        throw new Error(await this.#shop.gantry('why', `workflow/${metadata.name}`));
      if (status?.phase === 'Complete') this.#completeRuns.add(String(status.outputs?.['time']));
    }
  }

  async #verifyRows(): Promise<void> {
    await this.#readRuns();
    const orders = this.#shop.visits.filter((visit) => visit.isAcknowledged).map(({ id }) => String(id));
    const rows = await this.#shop.sql('select id::text from orders union all select run from reports');
    const stored = new Set(rows.split('\n'));
    const lost = [...orders, ...this.#completeRuns].filter((key) => !stored.has(key));
    if (lost.length > 0) throw new Error(`acknowledged rows are lost: ${lost.join(', ')}`);
    this.#verifiedOrders = orders.length;
  }

  /** Collects the garbage first. An API server otherwise accumulates up to 160 MiB of it, which looks like a leak. */
  async #sampleMemory(server: SeparateMachine): Promise<void> {
    const parts = Object.entries({ supervisor: server.supervisor, ...server.parts });
    const pids = parts.filter(([name]) => name !== 'etcd').map(([, pid]) => String(pid));
    const { stdout } = await server.start(process.execPath, join(kit, 'live-heap.mjs'), ...pids);
    const heaps: Record<number, number> = JSON.parse(stdout);
    const status = await this.#shop.cluster.visitor.tryGantry('status');
    for (const [name, pid] of parts) {
      // A leader needs more memory than a standby, and keeps some of it afterwards. Neither must look like growth.
      const isLeader = status.stdout.includes(`led by ${name}-on-${server.name}`);
      if (isLeader) this.#pidsThatLed.add(pid);
      const role = this.#pidsThatLed.has(pid) ? `${name} (${isLeader ? 'leader' : 'former leader'})` : name;
      for (const [measure, bytes] of Object.entries({ resident: residentBytes(pid), heap: heaps[pid] }))
        if (bytes) ((this.#memory[`${role}, ${measure}`] ??= {})[pid] ??= []).push(bytes / 2 ** 20);
    }
    const sizes = parts.map(
      ([name, pid]) => `${name} ${((heaps[pid] ?? residentBytes(pid)) / 2 ** 20).toFixed(1)}`,
    );
    logProgress(`MiB on ${server.name} (heap; resident for etcd): ${sizes.join(', ')}`);
  }

  #judgeMemory(): void {
    for (const [name, byPid] of Object.entries(this.#memory)) {
      const lives = Object.values(byPid).sort((left, right) => right.length - left.length);
      const samples = lives[0]!;
      const { quarters, isFlat } = memoryTrend(samples);
      const verdict = samples.length < minSamples ? 'too short' : isFlat ? 'flat' : 'grows';
      if (verdict === 'grows') this.failures.push(`memory grows: ${name}`);
      this.#memoryRows.push([name, lives.length - 1, samples.length, ...quarters, verdict]);
    }
  }

  tables(): Table[] {
    return [
      {
        title: 'Median memory on one server in MiB, by quarter of the longest life of each component',
        columns: ['component', 'restarts', 'samples', 'second', 'third', 'last', 'trend'],
        rows: this.#memoryRows,
      },
      {
        title: `Faults during ${Math.round(this.#minute)} minutes on three servers and a node`,
        columns: ['fault', 'minute', 'duration, s', 'recovery, s', 'failed visits'],
        rows: this.#faultRows,
        notes: [
          `Acknowledged orders found in the database: ${this.#verifiedOrders}.`,
          `Complete pipeline runs: ${this.#completeRuns.size}.`,
          ...(this.failures.length > 0
            ? this.failures.map((text) => `FAILED: ${text}`)
            : ['No check failed.']),
        ],
      },
    ];
  }
}
