/**
 * Decodes DNS queries and encodes responses, for both UDP and TCP. Never throws on untrusted input: a
 * malformed query gets an error response, or no response if even its header is unusable.
 */
import {
  AUTHORITATIVE_ANSWER,
  type DecodedPacket,
  decode,
  encode,
  type Packet,
  type Question,
  RECURSION_AVAILABLE,
  RECURSION_DESIRED,
  TRUNCATED_RESPONSE,
} from 'dns-packet';
import { isNameKey, type NameKey } from '../../api/kinds/services/task-names.ts';
import { tryOrUndefined } from '../../lib/errors.ts';
import type { Forwarder, Transport } from './forwarder.ts';
import type { TaskNameLookups } from './task-name-lookups.ts';
import { answerFromZone, type ZoneAnswer, type ZoneOptions, type Question as ZoneQuestion } from './zone.ts';

/** The maximum UDP payload size. DNS Flag Day recommends 1232 bytes, which avoids fragmentation. */
const udpPayloadSize = 1232;
const smallestUdp = 512;
const headerLength = 12;
const codes = { NOERROR: 0, FORMERR: 1, SERVFAIL: 2, NXDOMAIN: 3, NOTIMP: 4, REFUSED: 5 } as const;

export interface ResolverOptions {
  zone: ZoneOptions;
  forwarder: Forwarder;
  taskNames?: Pick<TaskNameLookups, 'lookUp' | 'slicesFor'>;
  /** The address of the client. */
  from?: string;
  /** If false, names outside the cluster are refused, so that the client asks its next nameserver. */
  isRecursive?: boolean;
}

/** Returns the response to a DNS message, or undefined if no response should be sent. */
export async function answerMessage(
  options: ResolverOptions,
  message: Buffer,
  transport: Transport,
): Promise<Buffer | undefined> {
  const { forwarder, isRecursive = true } = options;
  if (message.length < headerLength) return undefined;
  const flags = message.readUInt16BE(2);
  // Ignore responses. Replying to one could start an endless loop between two servers.
  if ((flags & 0x8000) !== 0) return undefined;
  if (((flags >> 11) & 0xf) !== 0) return errorResponse(message, codes.NOTIMP);
  const query = readQuery(message);
  const question = query?.questions?.[0];
  if (!query || !question || query.questions?.length !== 1) return errorResponse(message, codes.FORMERR);
  const answer = await answerFromCluster(options, question);
  if (!answer && !isRecursive)
    return encode({
      ...query,
      type: 'response',
      flags: RECURSION_AVAILABLE | codes.REFUSED,
      additionals: [],
    });
  if (!answer)
    return (await forwarder.forward(message, transport)) ?? encodeAnswer(query, failure, transport);
  return encodeAnswer(query, await withAliases(answer, question.type, options), transport);
}

/** Answers from the cluster's zones, after looking up the task names that the answer depends on, if any. */
async function answerFromCluster(
  { zone, taskNames, from = '' }: ResolverOptions,
  question: ZoneQuestion,
): Promise<ZoneAnswer | undefined> {
  let needed: NameKey | undefined;
  const recordKey = (key: NameKey): [] => {
    if (isNameKey(key)) needed = key;
    return [];
  };
  const answer = answerFromZone({ ...zone, lookedUp: recordKey }, question);
  if (needed === undefined || !taskNames) return answer;
  await taskNames.lookUp(needed, from);
  return answerFromZone({ ...zone, lookedUp: (key) => taskNames.slicesFor(key) }, question);
}

const failure: ZoneAnswer = { code: 'SERVFAIL', answers: [], additionals: [], authorities: [] };

function readQuery(message: Buffer): DecodedPacket | undefined {
  return tryOrUndefined(() => decode(message));
}

/** Builds a header-only response to the query with the given error code. */
function errorResponse(query: Buffer, code: number): Buffer {
  const answer = Buffer.alloc(headerLength);
  query.copy(answer, 0, 0, 3);
  answer[2] = (answer[2]! & 0x79) | 0x80;
  answer[3] = 0x80 | code;
  return answer;
}

/** The maximum length of a CNAME chain. A longer chain is treated as a loop. */
const maxAliases = 8;

/**
 * Follows a chain of CNAMEs and appends each target's records to the answer, because stub resolvers do not
 * follow CNAMEs themselves. The response code comes from the last name in the chain (RFC 6604). Returns
 * SERVFAIL if the chain cannot be resolved fully, because a client would read a partial answer as "no
 * address".
 */
async function withAliases(answer: ZoneAnswer, type: string, options: ResolverOptions): Promise<ZoneAnswer> {
  if (type === 'CNAME') return answer;
  let { alias } = answer;
  const answers = [...answer.answers];
  for (let followed = 0; alias !== undefined; followed++) {
    if (followed === maxAliases) return failure;
    const own = await answerFromCluster(options, { type, name: alias });
    const next = own ?? (await queryUpstream(options.forwarder, { type, name: alias }));
    answers.push(...next.answers);
    if (next.code !== 'NOERROR' || next.alias === undefined) return { ...next, answers };
    alias = next.alias;
  }
  return answer;
}

/** Queries the upstream resolver over UDP, and retries over TCP if the response is truncated. */
async function queryUpstream(forwarder: Forwarder, { type, name }: ZoneQuestion): Promise<ZoneAnswer> {
  const query = encode({
    type: 'query',
    id: 0,
    flags: RECURSION_DESIRED,
    questions: [{ type: type as Question['type'], name, class: 'IN' }],
  });
  for (const transport of ['udp', 'tcp'] as const) {
    const reply = await forwarder.forward(query, transport);
    const packet = reply && readQuery(reply);
    if (packet?.flag_tc) continue;
    const code = reply && codeNames.get(reply[3]! & 0xf);
    return packet && code ? { ...failure, code, answers: packet.answers ?? [] } : failure;
  }
  return failure;
}

const codeNames: ReadonlyMap<number, ZoneAnswer['code']> = new Map([
  [codes.NOERROR, 'NOERROR'],
  [codes.NXDOMAIN, 'NXDOMAIN'],
]);

/**
 * Encodes the response. If it exceeds the client's UDP size limit, sets the truncated flag so that the client
 * retries over TCP.
 */
function encodeAnswer(query: DecodedPacket, answer: ZoneAnswer, transport: Transport): Buffer {
  const asked = query.additionals?.find((record) => record.type === 'OPT');
  const limit =
    transport === 'tcp'
      ? 0xffff
      : Math.max(smallestUdp, Math.min(udpPayloadSize, asked?.udpPayloadSize ?? 0));
  const recursion = (query.flags ?? 0) & 0x0100;
  const options = asked ? [optRecord] : [];
  const packet: Packet = {
    type: 'response',
    id: query.id ?? 0,
    flags:
      (answer.code === 'SERVFAIL' ? 0 : AUTHORITATIVE_ANSWER) |
      RECURSION_AVAILABLE |
      recursion |
      codes[answer.code],
    questions: query.questions ?? [],
    answers: answer.answers,
    authorities: answer.authorities,
    additionals: [...answer.additionals, ...options],
  };
  const whole = encode(packet);
  if (whole.length <= limit) return whole;
  const withoutMore = encode({ ...packet, additionals: options });
  if (withoutMore.length <= limit) return withoutMore;
  const flags = (packet.flags ?? 0) | TRUNCATED_RESPONSE;
  return encode({ ...packet, flags, answers: [], authorities: [], additionals: options });
}

const optRecord = {
  type: 'OPT' as const,
  name: '.' as const,
  udpPayloadSize,
  extendedRcode: 0,
  ednsVersion: 0,
  flags: 0,
  flag_do: false,
  options: [],
};
