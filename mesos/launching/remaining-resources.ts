/**
 * Tracks the unused resources in the offers that a Mesos scheduler has accepted. The unused amounts are
 * updated as the master applies each operation that the scheduler requested, such as a task launch.
 */
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';
import { portsOf, scalarsOf } from '../../client/mesos/amounts.ts';
import type { Range, Resource } from '../../client/mesos/messages.ts';
import { covers, type OfferedResources } from '../allocator/offered-resources.ts';
import { containsAllPorts, formatPortRanges, withoutPorts } from '../port-ranges.ts';
import {
  encodeResources,
  formatMesosResource,
  invalidResource,
  reservedResources,
} from '../reservations/reserved-resources.ts';

export class RemainingResources {
  readonly #amounts: ResourceAmounts = {};
  #ports: Range[];

  constructor(offered: readonly Pick<OfferedResources, 'amounts' | 'ports'>[]) {
    for (const { amounts } of offered) addAmounts(this.#amounts, amounts);
    this.#ports = offered.flatMap(({ ports }) => ports);
  }

  /**
   * Deducts a task's requested resources from what remains of the accepted offers. If the requested resources
   * are invalid or unavailable, deducts nothing and returns the Mesos error message.
   */
  take(resources: readonly Resource[]): string | undefined {
    const invalid = invalidResource(resources);
    if (invalid !== undefined) return invalid;
    const [wanted, ports] = [encodeResources(resources), portsOf(resources)];
    if (!containsAllPorts(this.#ports, ports) || !covers(this.#amounts, wanted))
      return `uses more resources ${describe(wanted, ports)} than available ${describe(this.#amounts, this.#ports)}`;
    addAmounts(this.#amounts, wanted, -1);
    const taken = ports.flatMap(({ begin, end }) =>
      Array.from({ length: end - begin + 1 }, (_, at) => begin + at),
    );
    this.#ports = this.#ports.flatMap((range) => withoutPorts(range, taken));
    return undefined;
  }

  /**
   * Adds resources to those that are still unused in the accepted offers. Call it with the output of a Mesos
   * operation, such as the reserved resources that RESERVE creates.
   */
  give(resources: readonly Resource[]): void {
    addAmounts(this.#amounts, encodeResources(resources));
  }
}

/**
 * Formats resources as Mesos does: `cpus:0.5; disk(reservations: [(DYNAMIC,web)])[data:/data]:64;
 * ports:[31000-31001]`
 */
function describe(amounts: ResourceAmounts, ports: readonly Range[]): string {
  const resources = [...scalarsOf(amounts), ...reservedResources(amounts, { isRefined: true })];
  return [
    ...resources.map(formatMesosResource),
    ...(ports.length > 0 ? [`ports:[${formatPortRanges(ports)}]`] : []),
  ].join('; ');
}
