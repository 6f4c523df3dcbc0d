/**
 * Tracks the CIDR from which each node assigns IP addresses to its tasks. The controllers record these CIDRs
 * in a ConfigMap (api/kinds/nodes/node-ranges.ts). The agent caches them on disk. A machine that boots while
 * the API server is unreachable therefore still has its CIDR and routes.
 */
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
import { Informer } from '../../../client/informer.ts';
import { overlap, parseRange } from '../../../lib/ip-address.ts';
import { readCachedState } from '../../../lib/state-file.ts';
import type { ApiPartOptions } from '../../part-options.ts';

export interface RangeDataOptions extends ApiPartOptions {
  /** The node's name. */
  node: string;
  /**
   * The node's CIDRs from `--task-cidr`, at most one per IP family. Unset if the controllers allocate them.
   */
  given?: readonly string[] | undefined;
  /** The directory in which the agent caches each node's task CIDRs. */
  directory: string;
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
    this.#copied = (await readCachedState<NodeRange[]>(this.#file)) ?? [];
    // After the informer's first sync, check that the API server has the ConfigMap of node CIDRs. If it does
    // not, the CIDRs that were cached on disk are from another cluster, so discard them.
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

  /**
   * Whether the node CIDRs have been loaded from the API server. Until then, they come from the agent's
   * on-disk copy.
   */
  get isLive(): boolean {
    return this.#record.hasSynced;
  }

  /** This node's task CIDRs, at most one per IP family. Empty until they are allocated. */
  get own(): readonly string[] {
    return this.#given ?? this.#recorded;
  }

  /**
   * The task CIDR that the cluster has on record for this node, if it differs from the node's `--task-cidr`
   * flag. Otherwise undefined.
   */
  get conflictingCidr(): string | undefined {
    const { own } = this;
    return this.#recorded.find((range) => !own.includes(range));
  }

  get #recorded(): string[] {
    return this.#all.flatMap(({ node, range }) => (node === this.#node ? [range] : []));
  }

  /**
   * The CIDRs of the other nodes, in all IP families. CIDRs that overlap this node's are excluded, because
   * local tasks use those addresses.
   */
  get others(): NodeRange[] {
    const own = this.own.flatMap((range) => rangeOrNone(range) ?? []);
    return this.#all.filter(
      ({ node, range }) => node !== this.#node && !own.some((each) => overlap(each, parseRange(range))),
    );
  }

  /** Saves the task CIDRs of all nodes to disk, if they have changed since the last save. */
  async copy(): Promise<void> {
    const all = this.#all;
    if (isDeepStrictEqual(all, this.#copied)) return;
    await replaceFile(this.#file, JSON.stringify(all), 0o600);
    this.#copied = all;
  }

  /**
   * The CIDRs of all nodes, read from a ConfigMap. If the ConfigMap is missing, the on-disk copy is used
   * until the controllers recreate the ConfigMap.
   */
  get #all(): NodeRange[] {
    const [record] = this.#record.cache.list();
    return record ? readNodeRanges(record.data) : this.#copied;
  }
}
