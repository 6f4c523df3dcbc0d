/** `gantry why reservation/NAME`: whether its room is kept, and if not, why and from when on it could be. */
import { acceptedCondition } from '../../api/kinds/reservations/reservation-units.ts';
import { Reservation } from '../../api/kinds/resources.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { keyOf } from '../../api/meta/object-meta.ts';
import type { CommandContext } from '../../cli/command.ts';
import type { Client, ObjectKey } from '../../client/client.ts';

export async function whyReservation(
  { client, key, json }: { client: Client; key: ObjectKey; json: boolean },
  { io }: CommandContext,
): Promise<number> {
  const object = await client.get(Reservation, key);
  const { placed, tasks, earliest, conditions } = object.status;
  const { reason = 'New', message = 'no controller has looked at it yet' } =
    conditionOf(conditions, acceptedCondition) ?? {};
  const [reservation, units] = [keyOf(object), object.spec.count];
  if (json) {
    const answer = { reservation, reason, message, units, placed, tasks, earliest };
    io.out(`${JSON.stringify(answer, undefined, 4)}\n`);
    return 0;
  }
  io.out(`reservation ${reservation} is ${reason}${message ? `: ${message}` : ''}\n`);
  io.out(`  units with room: ${placed} of ${units}; tasks in them: ${tasks}\n`);
  if (earliest !== undefined) io.out(`  all would have room at ${earliest}\n`);
  return 0;
}
