/**
 * Arranges the nodes that pull one image at about the same time in a binary tree, so that only the first needs the
 * registry. Each API server has its own trees, and losing them only costs downloads.
 */
import { RecentMap } from '../../../lib/recent-map.ts';

const maxImages = 256;
/** A pull that starts this long after the previous one begins a new tree. Finished pulls show in the nodes' status. */
const quietMs = 600_000;

export class PullOrder {
  readonly #trees = new RecentMap<string, { nodes: string[]; lastMs: number }>(maxImages);

  /** Adds a node to the image's tree, and returns its ancestors, nearest first. */
  join(digest: string, node: string, nowMs: number): string[] {
    const known = this.#trees.get(digest);
    const nodes = known && nowMs - known.lastMs < quietMs ? known.nodes : [];
    this.#trees.set(digest, { nodes, lastMs: nowMs });
    if (!nodes.includes(node)) nodes.push(node);
    const ancestors: string[] = [];
    for (let place = (nodes.indexOf(node) + 1) >> 1; place > 0; place >>= 1)
      ancestors.push(nodes[place - 1]!);
    return ancestors;
  }
}
