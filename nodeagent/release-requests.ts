/**
 * Another build of Gantry for this machine, from an administrator: unpacked, tried whether it runs here, and handed to the
 * program that has all processes of the machine run from it, this one too.
 *
 *   PUT /release?version=0.1.0+1a2b3c4   the archive is the body
 *   GET /release                         how that went (ReleaseOutcome)
 */
import { closeSync, openSync } from 'node:fs';
import { mkdir, readdir, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { ApiError } from '../api/meta/api-error.ts';
import { type HttpServer, queryOf } from '../client/transport/http-server.ts';
import { outputTo } from '../lib/output-to.ts';

/** `outcome.json` beside the builds. */
export interface ReleaseOutcome {
  version: string;
  state: 'trying' | 'runs' | 'went-back';
  /** Why it went back. */
  message?: string;
}

export interface ReleaseRequestsOptions {
  /** Of `gantry server` and `join`: /etc/gantry, /var/lib/gantry, /run/gantry. Absent: others look after the processes here. */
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
      const outcome = await readFile(outcomeFile(this.#data()), 'utf8').catch(() => '{}');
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
      "this node was not set up by 'gantry server' or 'gantry join': whoever starts its agent chooses the build",
    );
  }

  async #try(archive: Readable, version: string): Promise<void> {
    const { machine = [], programs } = this.#options;
    const data = this.#data();
    const release = await takeRelease(archive, { directory: releasesIn(data), version });
    // That of an earlier try would pass for this one's.
    await rm(outcomeFile(data), { force: true });
    const { execa } = await import('execa');
    const log = openSync(join(data, 'logs/upgrade.log'), 'a');
    const args = [join(programs.directory, 'cluster/releases/main.js'), ...machine, release];
    execa(programs.node, args, {
      detached: true,
      reject: false,
      stdio: outputTo(log),
      cwd: '/',
    }).unref();
    closeSync(log);
  }
}

export const releasesIn = (data: string): string => join(data, 'releases');
export const outcomeFile = (data: string): string => join(releasesIn(data), 'outcome.json');

/** Unpacks it below `directory`, and gives where. Throws ApiError BadRequest for half an archive. */
export async function takeRelease(
  archive: Readable,
  { directory, version }: { directory: string; version: string },
): Promise<string> {
  if (!/^[\d.]+\+\w+$/.test(version)) throw new ApiError('BadRequest', 'version: want 0.1.0+1a2b3c4');
  const release = join(directory, version);
  const draft = `${release}.part`;
  await rm(draft, { recursive: true, force: true });
  await mkdir(draft, { recursive: true, mode: 0o755 });
  const { execa } = await import('execa');
  const { exitCode, stderr } = await execa('tar', ['-xzf', '-', '-C', draft, '--no-same-owner'], {
    input: archive,
    reject: false,
  });
  if (exitCode !== 0) {
    await rm(draft, { recursive: true, force: true });
    throw new ApiError('BadRequest', `the build did not arrive whole: ${stderr.trim()}`);
  }
  // One that is there may run: it is the same.
  const isThere = (await readdir(directory)).includes(version);
  await (isThere ? rm(draft, { recursive: true }) : rename(draft, release));
  return release;
}
