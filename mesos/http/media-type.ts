/** Content negotiation between Mesos' two encodings, JSON and protobuf, for requests and responses. */
import { type Coding, codings } from '../../client/mesos/wire.ts';
import { MesosHttpError, type MesosRequest } from './response.ts';

export function codingOf({ headers }: MesosRequest): Coding {
  const given = headers['content-type'];
  if (given === undefined) throw new MesosHttpError(400, "Expecting 'Content-Type' to be present");
  const coding = codings.find((type) => type === essence(given));
  if (coding) return coding;
  throw new MesosHttpError(415, `Expecting 'Content-Type' of ${codings.join(' or ')}`);
}

/** Returns the first supported encoding that the Accept header allows. A missing header allows any. */
export function acceptedCoding({ headers }: MesosRequest): Coding {
  const ranges = (headers['accept'] ?? '*/*').split(',').map(essence);
  const coding = codings.find((type) =>
    ranges.some((range) => range === type || range === '*/*' || range === 'application/*'),
  );
  if (coding) return coding;
  const types = codings.map((type) => `'${type}'`);
  throw new MesosHttpError(406, `Expecting 'Accept' to allow ${types.reverse().join(' or ')}`);
}

/** Strips the parameters from a media type: `application/json; charset=utf-8` becomes `application/json`. */
function essence(type: string): string {
  return (type.split(';', 1)[0] ?? '').trim().toLowerCase();
}
