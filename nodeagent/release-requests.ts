/**
 * The agent's upgrade API. An administrator uploads a Gantry build. The agent unpacks the build and passes it
 * to a separate upgrade program. That program checks that the new build runs. It then restarts all Gantry
 * processes on the machine with the new build, including this agent.
 *
 *   PUT /release?version=0.2.0+1a2b3c4   uploads the build archive
 *   GET /release                         returns the result (ReleaseOutcome)
 */
import { closeSync, existsSync, openSync } from 'node:fs';
import { chmod, mkdir, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { ApiError } from '../api/meta/api-error.ts';
import { type HttpServer, queryOf } from '../client/transport/http-server.ts';
import { firstErrors, isDiskFull, tarEnvironment } from '../lib/archive/tar-failure.ts';
import { enginesIn } from '../lib/engines.ts';
import { ifMissing } from '../lib/errors.ts';
import { outputTo } from '../lib/output-to.ts';
import { runCommand } from './command.ts';

/** The result of an upgrade, stored as `outcome.json` in the releases directory. */
export interface ReleaseOutcome {
  version: string;
  /** `failed` means that the new build is unhealthy, and that the machine has no earlier release to go back to. */
  state: 'trying' | 'runs' | 'went-back' | 'failed';
  /** The reason why the upgrade did not succeed. */
  message?: string;
  /**
   * Whether the machine has also switched to the Node.js and the etcd of the release. A machine that ran a build before
   * 0.2.0 needs a second upgrade to the same release for that.
   */
  usesEngines?: boolean;
}

export interface ReleaseRequestsOptions {
  /**
   * The directories that `gantry server` or `gantry join` set up on this machine: /etc/gantry,
   * /var/lib/gantry and /run/gantry. Unset if the agent was not installed by one of these commands.
   */
  machine?: readonly string[];
  programs: { node: string; directory: string };
}

export class ReleaseRequests {
  readonly #options: ReleaseRequestsOptions;

  constructor(options: ReleaseRequestsOptions) {
    this.#options = options;
  }

  serve(server: HttpServer): void {
    server.get('/release', async (_request, reply) => {
      const outcome = await readFile(outcomeFile(this.#data()), 'utf8').catch(ifMissing('{}'));
      return reply.type('application/json').send(outcome);
    });
    server.put('/release', async (request) => {
      await this.#try(request.raw, queryOf(request).get('version') ?? '');
      return {};
    });
  }

  #data(): string {
    const data = this.#options.machine?.[1];
    if (data !== undefined) return data;
    throw new ApiError(
      'Conflict',
      "this node was not set up by 'gantry server' or 'gantry join', so it cannot be upgraded remotely; restart its agent from the new build instead",
    );
  }

  async #try(archive: Readable, version: string): Promise<void> {
    const { machine = [], programs } = this.#options;
    const data = this.#data();
    const release = await takeRelease(archive, { directory: releasesIn(data), version });
    // Remove the result file of any earlier upgrade, so that it is not mistaken for the result of this
    // upgrade.
    await rm(outcomeFile(data), { force: true });
    const { execa } = await import('execa');
    const log = openSync(join(data, 'logs/upgrade.log'), 'a');
    const args = [join(programs.directory, 'cluster/releases/main.js'), ...machine, release];
    execa(programs.node, args, {
      detached: true,
      reject: false,
      stdio: outputTo(log),
      cwd: '/',
    }).nodeChildProcess.unref();
    closeSync(log);
  }
}

export const releasesIn = (data: string): string => join(data, 'releases');
export const outcomeFile = (data: string): string => join(releasesIn(data), 'outcome.json');

interface ReleasePlace {
  directory: string;
  version: string;
}

/**
 * Unpacks the archive of a Gantry build into a subdirectory of `directory`, and returns the subdirectory's
 * path. Throws ApiError BadRequest if the archive is incomplete, and InsufficientStorage if the disk is full.
 */
export function takeRelease(archive: Readable, place: ReleasePlace): Promise<string> {
  return placeRelease(place, async (draft) => {
    const { execa } = await import('execa');
    const args = ['-xzf', '-', '-C', draft, '--no-same-owner'];
    const { exitCode, stderr } = await execa('tar', args, {
      input: archive,
      env: tarEnvironment,
      reject: false,
    });
    if (exitCode === 0) return;
    if (isDiskFull(stderr))
      throw new ApiError(
        'InsufficientStorage',
        `cannot unpack the uploaded Gantry release, because the disk of ${place.directory} is full; free some space and try again`,
      );
    throw new ApiError(
      'BadRequest',
      `cannot unpack the uploaded Gantry release, because the archive is incomplete or corrupt: ${firstErrors(stderr)}`,
    );
  });
}

/** Creates the directory of a release, which `fill` writes. The directory gets its name only when it is complete. */
export async function placeRelease(
  { directory, version }: ReleasePlace,
  fill: (draft: string) => Promise<void>,
): Promise<string> {
  if (!/^[\d.]+\+\w+$/.test(version))
    throw new ApiError(
      'BadRequest',
      'version: must be a Gantry version followed by + and a build ID, such as 0.2.0+1a2b3c4',
    );
  const release = join(directory, version);
  const draft = `${release}.part`;
  await rm(draft, { recursive: true, force: true });
  await mkdir(draft, { recursive: true });
  try {
    await chmod(draft, 0o755);
    await fill(draft);
    // Without this, a power failure could leave the machine's record naming files that are empty.
    if (process.platform === 'linux') await runCommand('sync', ['--file-system', draft], { timeoutMs: 0 });
    // If the same build is there already, keep its files, because processes may be running from them.
    const engines = enginesIn(join(draft, 'dist'));
    if (!existsSync(release)) await rename(draft, release);
    else if (engines && !enginesIn(join(release, 'dist')))
      await rename(engines, join(release, 'dist/engines'));
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
  return release;
}
