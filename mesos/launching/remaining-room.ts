/** What is left of the offers that a scheduler has accepted, operation by operation. Pure. */
import { addAmounts, type ResourceAmounts } from '../../api/meta/quantity.ts';
import { portsOf, scalarsOf } from '../../client/mesos/amounts.ts';
import type { Range, Resource } from '../../client/mesos/messages.ts';
import { covers, type OfferedRoom } from '../allocator/offered-room.ts';
import { haveAll, textOf, withoutPorts } from '../port-ranges.ts';
import {
  invalidResource,
  reservedResources,
  roomOfResources,
  wordsOf,
} from '../reservations/reserved-room.ts';

export class RemainingRoom {
  readonly #amounts: ResourceAmounts = {};
  #ports: Range[];

  constructor(rooms: readonly Pick<OfferedRoom, 'amounts' | 'ports'>[]) {
    for (const { amounts } of rooms) addAmounts(this.#amounts, amounts);
    this.#ports = rooms.flatMap(({ ports }) => ports);
  }

  /** Sets aside what a task asks for; gives Mesos' words when that is more than there is, and then takes nothing. */
  take(resources: readonly Resource[]): string | undefined {
    const invalid = invalidResource(resources);
    if (invalid !== undefined) return invalid;
    const [wanted, ports] = [roomOfResources(resources), portsOf(resources)];
    if (!haveAll(this.#ports, ports) || !covers(this.#amounts, wanted))
      return `uses more resources ${describe(wanted, ports)} than available ${describe(this.#amounts, this.#ports)}`;
    addAmounts(this.#amounts, wanted, -1);
    const taken = ports.flatMap(({ begin, end }) =>
      Array.from({ length: end - begin + 1 }, (_, at) => begin + at),
    );
    this.#ports = this.#ports.flatMap((range) => withoutPorts(range, taken));
    return undefined;
  }

  /** What an operation has made of something that was taken. */
  give(resources: readonly Resource[]): void {
    addAmounts(this.#amounts, roomOfResources(resources));
  }
}

/** `cpus:0.5; disk(reservations: [(DYNAMIC,web)])[data:/data]:64; ports:[31000-31001]` */
function describe(amounts: ResourceAmounts, ports: readonly Range[]): string {
  const resources = [...scalarsOf(amounts), ...reservedResources(amounts, { isRefined: true })];
  return [...resources.map(wordsOf), ...(ports.length > 0 ? [`ports:[${textOf(ports)}]`] : [])].join('; ');
}
