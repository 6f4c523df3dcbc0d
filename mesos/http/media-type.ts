/** In which of Mesos' two codings a message comes, and in which its sender wants to be answered. */
import { type Coding, codings } from '../../client/mesos/wire.ts';
import { type MesosRequest, Refusal } from './answer.ts';

export function codingOf({ headers }: MesosRequest): Coding {
  const given = headers['content-type'];
  if (given === undefined) throw new Refusal(400, "Expecting 'Content-Type' to be present");
  const coding = codings.find((type) => type === essence(given));
  if (coding) return coding;
  throw new Refusal(415, `Expecting 'Content-Type' of ${codings.join(' or ')}`);
}

/** The first of ours that is allowed; who says nothing takes anything. */
export function acceptedCoding({ headers }: MesosRequest): Coding {
  const ranges = (headers['accept'] ?? '*/*').split(',').map(essence);
  const coding = codings.find((type) =>
    ranges.some((range) => range === type || range === '*/*' || range === 'application/*'),
  );
  if (coding) return coding;
  const types = codings.map((type) => `'${type}'`);
  throw new Refusal(406, `Expecting 'Accept' to allow ${types.reverse().join(' or ')}`);
}

/** Without parameters: `application/json; charset=utf-8` is JSON. */
function essence(type: string): string {
  return (type.split(';', 1)[0] ?? '').trim().toLowerCase();
}
