/** Seals and unseals SeaweedFS's volumes as the planner decides, and hands the planner's commands to maintain.sh. */
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { CopyPlanner } from './copy-planner.ts';
import { type Copy, readLayout } from './layout.ts';
import { encode } from './protobuf.ts';
import type { Store } from './store.ts';

export class CopyKeeper {
  readonly #store: Store;
  readonly #file: string;
  readonly #wanted: { servers: number; copies: number };
  #planner: CopyPlanner | undefined;

  /** `file` keeps the planner's seals across restarts. */
  constructor(store: Store, file: string, wanted: { servers: number; copies: number }) {
    this.#store = store;
    this.#file = file;
    this.#wanted = wanted;
  }

  /** Returns a command of `weed shell`, or an empty string. */
  async nextCommand(): Promise<string> {
    const layout = await readLayout(this.#store);
    if (!layout) return '';
    const recorded = existsSync(this.#file) ? readFileSync(this.#file, 'utf8') : '[]';
    this.#planner ??= new CopyPlanner(this.#wanted, JSON.parse(recorded));
    const { seals, toSeal, toUnseal, command = '' } = this.#planner.plan(layout, performance.now());
    try {
      for (const copy of toUnseal) await this.#mark(copy, 'Writable');
      if (JSON.stringify(seals) !== recorded) {
        writeFileSync(`${this.#file}.new`, JSON.stringify(seals), { flush: true });
        renameSync(`${this.#file}.new`, this.#file);
      }
      for (const copy of toSeal) await this.#mark(copy, 'Readonly');
    } catch (error) {
      // The planner assumes that its plan was carried out, so a new one starts from the file.
      this.#planner = undefined;
      throw error;
    }
    return command;
  }

  /** The shell's volume.mark would record the state on the disk, and 4.18 cannot write again to a volume that it loads so. */
  async #mark({ id, server }: Copy, state: 'Readonly' | 'Writable'): Promise<void> {
    const client = this.#store.dataServerAt(server);
    const path = `/volume_server_pb.VolumeServer/VolumeMark${state}`;
    try {
      await client.call(path, encode([[1, id]]), AbortSignal.timeout(15_000));
    } finally {
      client.disconnect();
    }
    console.error(`volume ${id} on ${server} is ${state === 'Writable' ? 'unsealed' : 'sealed'}`);
  }
}
