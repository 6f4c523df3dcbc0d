/**
 * Where the tasks of each node have their addresses, as the controllers record it (api/kinds/nodes/node-ranges.ts), with a copy on
 * disk: a machine that boots while the API server is away has its part and its routes all the same.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import {
  type NodeRange,
  nodeRanges,
  rangeOrNone,
  readNodeRanges,
} from '../../../api/kinds/nodes/node-ranges.ts';
import { ConfigMap } from '../../../api/kinds/resources.ts';
import { replaceFile } from '../../../client/access/shared-file.ts';
import type { Client } from '../../../client/client.ts';
import { Informer } from '../../../client/informer.ts';
import type { Clock } from '../../../lib/clock.ts';
import { overlap, parseRange } from '../../../lib/ip-address.ts';
import type { Logger } from '../../../lib/logger.ts';

export interface RangeDataOptions {
  client: Client;
  /** The node's name. */
  node: string;
  /** Those of the node, one or one of each IP family, where the controllers do not choose them. */
  given?: readonly string[] | undefined;
  /** Where the copy is kept. */
  directory: string;
  logger: Logger;
  clock: Clock;
}

export class RangeData {
  readonly #node: string;
  readonly #given: readonly string[] | undefined;
  readonly #record: Informer<ConfigMap>;
  readonly #file: string;
  #copied: NodeRange[] = [];

  constructor({ client, node, given, directory, logger, clock }: RangeDataOptions) {
    this.#node = node;
    this.#given = given;
    this.#file = join(directory, 'node-ranges.json');
    const { namespace, name } = nodeRanges;
    const scope = { namespace, fieldSelector: `metadata.name=${name}` };
    this.#record = new Informer({ client, resource: ConfigMap, scope, logger, clock });
  }

  async start(): Promise<void> {
    this.#copied = await this.#readCopy();
    // The copy is of another cluster then.
    void this.#record.whenSynced().then(() => {
      if (this.#record.cache.list().length === 0) this.#copied = [];
    });
    this.#record.start();
  }

  stop(): Promise<void> {
    return this.#record.stop();
  }

  onChange(listener: () => void): void {
    this.#record.onChange(listener);
    void this.#record.whenSynced().then(listener);
  }

  /** Whether it is the record that speaks, and not the copy. */
  get isLive(): boolean {
    return this.#record.hasSynced;
  }

  /** Of the tasks of this node, one of each IP family that they have addresses of; none: none has been chosen yet. */
  get own(): readonly string[] {
    return this.#given ?? this.#recorded;
  }

  /** What the others take for a range of this node, where that is none that was given to it. */
  get mistaken(): string | undefined {
    const { own } = this;
    return this.#recorded.find((range) => !own.includes(range));
  }

  get #recorded(): string[] {
    return this.#all.flatMap(({ node, range }) => (node === this.#node ? [range] : []));
  }

  /** Of the other nodes, of all families; without those that a range given to this one overlaps: its own tasks are there. */
  get others(): NodeRange[] {
    const own = this.own.flatMap((range) => rangeOrNone(range) ?? []);
    return this.#all.filter(
      ({ node, range }) => node !== this.#node && !own.some((each) => overlap(each, parseRange(range))),
    );
  }

  /** Repeatable; writes only what is new. */
  async copy(): Promise<void> {
    const all = this.#all;
    if (isDeepStrictEqual(all, this.#copied)) return;
    await replaceFile(this.#file, JSON.stringify(all), 0o600);
    this.#copied = all;
  }

  /** A record that is gone is about to be made again. */
  get #all(): NodeRange[] {
    const [record] = this.#record.cache.list();
    return record ? readNodeRanges(record.data) : this.#copied;
  }

  async #readCopy(): Promise<NodeRange[]> {
    try {
      return JSON.parse(await readFile(this.#file, 'utf8')) as NodeRange[];
    } catch {
      return [];
    }
  }
}
