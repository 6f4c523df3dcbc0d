/**
 * Manages a private containerd instance, separate from any other on the machine. The agent starts containerd
 * and restarts it if it dies. When the agent exits, it leaves containerd running. Containers keep running
 * even if containerd dies, because their parent process is a shim.
 *
 *   <root>/containerd/  images, snapshots, log
 *   <run>/containerd/   socket, state, config.toml, process.json
 */
import { closeSync, openSync, readFileSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { Clock } from '../../../lib/clock.ts';
import { poll } from '../../../lib/poll.ts';
import { succeeds } from '../../../lib/succeeds.ts';
import { startDetached } from '../detached-process.ts';
import { isRunning, type ProcessId } from '../process-id.ts';
import {
  type ContainerdDirectories,
  homeOf,
  knownContainerd,
  logOf,
  processFile,
  socketOf,
} from './containerd-files.ts';
import { CriClient } from './cri-client.ts';
import { writeEngineNetwork } from './engine-network.ts';

/**
 * The minimal image that containerd uses as its sandbox (pause) image. It is also the root file system of
 * containers that specify no image.
 */
export const skeletonImage = 'gantry.local/skeleton:2';

const startStopTimeoutMs = 30_000;
const answerTimeoutMs = 1000;
const pollMs = 20;

export class Containerd {
  readonly endpoint: string;
  readonly #place: ContainerdDirectories;
  readonly #clock: Clock;
  #process: ProcessId | undefined;
  #starting: Promise<void> | undefined;

  constructor(place: ContainerdDirectories, clock: Clock) {
    this.#place = place;
    this.#clock = clock;
    this.#process = knownContainerd(place);
    this.endpoint = `unix://${socketOf(place.runDirectory)}`;
  }

  /**
   * Starts containerd if it is not running and waits until it responds. Throws ApiError ServiceUnavailable if
   * it fails to start.
   */
  async ensure(): Promise<void> {
    if (!this.#starting && this.#process && isRunning(this.#process)) return;
    this.#starting ??= this.#start().finally(() => {
      this.#starting = undefined;
    });
    await this.#starting;
  }

  /** Stops containerd and deletes its runtime state. All its containers must be removed first. */
  async end(): Promise<void> {
    const running = this.#process;
    const hasExited = (): boolean => !running || !isRunning(running);
    for (const [signal, timeoutMs] of [
      ['SIGTERM', startStopTimeoutMs],
      ['SIGKILL', undefined],
    ] as const) {
      if (running && !hasExited()) process.kill(running.pid, signal);
      await poll(hasExited, { clock: this.#clock, intervalMs: pollMs, timeoutMs });
    }
    this.#process = undefined;
    await rm(homeOf(this.#place.runDirectory), { recursive: true, force: true });
  }

  async #start(): Promise<void> {
    const started = await startProcess(this.#place);
    this.#process = started;
    const client = new CriClient(this.endpoint);
    const isUp = async (isLast: boolean): Promise<boolean> => {
      if (await answers(client)) return true;
      if (isLast || !isRunning(started))
        throw new ApiError('ServiceUnavailable', startFailureMessage(this.#place));
      return false;
    };
    const polling = { clock: this.#clock, intervalMs: pollMs, timeoutMs: startStopTimeoutMs };
    await poll(isUp, polling).finally(() => client.close());
  }
}

function answers(client: CriClient): Promise<boolean> {
  return succeeds(client.call('Version', {}, { timeoutMs: answerTimeoutMs }));
}

async function startProcess(place: ContainerdDirectories): Promise<ProcessId> {
  const home = homeOf(place.runDirectory);
  for (const directory of [home, join(place.rootDirectory, 'containerd')])
    await mkdir(directory, { recursive: true, mode: 0o711 });
  const config = join(home, 'config.toml');
  const network = await writeEngineNetwork(home, place.runDirectory);
  await writeFile(config, configuration(place, network));
  const log = openSync(logOf(place), 'a', 0o600);
  try {
    const identity = await startDetached('containerd', ['--config', config], { stdio: ['ignore', log, log] });
    await writeFile(processFile(place), JSON.stringify(identity));
    return identity;
  } finally {
    closeSync(log);
  }
}

/** Returns containerd's config.toml, with only the settings that differ from the defaults. */
function configuration({ rootDirectory, runDirectory }: ContainerdDirectories, network: object): string {
  const cri = 'plugins."io.containerd.grpc.v1.cri"';
  const home = homeOf(runDirectory);
  return `version = 2
root = ${JSON.stringify(join(rootDirectory, 'containerd'))}
state = ${JSON.stringify(join(home, 'state'))}
[grpc]
  address = ${JSON.stringify(socketOf(runDirectory))}
[debug]
  level = "warn"
[plugins."io.containerd.internal.v1.opt"]
  path = ${JSON.stringify(join(rootDirectory, 'containerd', 'opt'))}
[${cri}]
  sandbox_image = ${JSON.stringify(skeletonImage)}
  # Who may not lower a score below his own must not try.
  restrict_oom_score_adj = true
  netns_mounts_under_state_dir = true
[${cri}.cni]
${Object.entries(network)
  .map(([name, value]) => `  ${name} = ${JSON.stringify(value)}`)
  .join('\n')}
[${cri}.containerd.runtimes.runc]
  runtime_type = "io.containerd.runc.v2"
[${cri}.containerd.runtimes.runc.options]
  Root = ${JSON.stringify(join(home, 'runc'))}
`;
}

function startFailureMessage(place: ContainerdDirectories): string {
  const log = readFileSync(logOf(place), 'utf8').trim();
  return `containerd is not responding; last line of its log: ${log.split('\n').at(-1) || '(empty)'}`;
}
