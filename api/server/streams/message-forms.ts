/**
 * Supports the WebSocket subprotocols that clients use for exec, attach and port-forward. Each message
 * belongs to a numbered channel, such as stdin or stdout.
 *
 * Node agents speak these two subprotocols:
 * - v5.channel.k8s.io: binary messages, each a channel number followed by the data. To close a channel, a
 *   peer sends that channel's number on channel 255.
 * - v4.channel.k8s.io: like v5, but channels cannot be closed.
 *
 * The API server translates these to and from v4:
 * - v4.base64.channel.k8s.io: text messages, each a channel digit followed by the data in Base64.
 * - channel.k8s.io, or no subprotocol: binary messages as in v4, but the exit status is plain text and is
 *   omitted on success.
 * - base64.channel.k8s.io: Base64 text messages, with the same plain-text exit status.
 */
import {
  channel,
  type ExitStatus,
  encodeFrame,
  streamProtocols,
} from '../../meta/streams/stream-channels.ts';
import { agreedProtocol } from '../../meta/streams/stream-requests.ts';

export interface MessageForm {
  isBinary: boolean;
  /**
   * Converts a frame (a channel number followed by data) to a message in the client's WebSocket subprotocol.
   * Returns undefined if nothing should be sent. For example, the oldest subprotocols send no exit status
   * when a command succeeds.
   */
  encode(frame: Buffer): Buffer | undefined;
  decode(message: Buffer): Buffer;
}

/**
 * For binary WebSocket subprotocols, such as v5.channel.k8s.io. Unlike the Base64 subprotocols, they need no
 * translation, so messages pass through unchanged. Incoming text messages are accepted too, because some
 * clients send stdin as text.
 */
export const plainForm: MessageForm = { isBinary: true, encode: same, decode: same };
const base64Form: MessageForm = { isBinary: false, encode: toBase64, decode: fromBase64 };

interface ClientProtocol {
  form: MessageForm;
  /**
   * The WebSocket subprotocol for the API server's connection to the node agent. It may differ from the
   * client's subprotocol.
   */
  agent: string;
}

const [v5, v4] = streamProtocols;
const unnamed: ClientProtocol = { form: withPlainTextStatus(plainForm), agent: v4 };
const protocols: Readonly<Record<string, ClientProtocol>> = {
  [v5]: { form: plainForm, agent: v5 },
  [v4]: { form: plainForm, agent: v4 },
  'v4.base64.channel.k8s.io': { form: base64Form, agent: v4 },
  'channel.k8s.io': unnamed,
  'base64.channel.k8s.io': { form: withPlainTextStatus(base64Form), agent: v4 },
};

/**
 * Negotiates the subprotocol from the Sec-WebSocket-Protocol header (`offered`). Throws ApiError BadRequest
 * if none is supported.
 */
export function clientProtocol(offered: string | undefined): ClientProtocol & { name?: string } {
  if (offered === undefined || offered.trim() === '') return unnamed;
  const name = agreedProtocol(offered, Object.keys(protocols));
  return { name, ...protocols[name]! };
}

function same(message: Buffer): Buffer {
  return message;
}

const zero = '0'.charCodeAt(0);

function toBase64(frame: Buffer): Buffer {
  return Buffer.from(`${String.fromCharCode(zero + (frame[0] ?? 0))}${frame.toString('base64', 1)}`);
}

function fromBase64(message: Buffer): Buffer {
  const number = ((message[0] ?? zero) - zero) & 0xff;
  return encodeFrame(number, Buffer.from(message.toString('latin1', 1), 'base64'));
}

/**
 * Adapts a message encoding to the oldest streaming subprotocols. Those subprotocols send a command's exit
 * status as plain text instead of as a Status object.
 */
function withPlainTextStatus(form: MessageForm): MessageForm {
  return {
    ...form,
    encode(frame) {
      if (frame[0] !== channel.status) return form.encode(frame);
      const sentence = statusTextOf(frame.toString('utf8', 1));
      return sentence === '' ? undefined : form.encode(encodeFrame(channel.status, Buffer.from(sentence)));
    },
  };
}

function statusTextOf(text: string): string {
  try {
    const { status, message = '' } = JSON.parse(text) as Partial<ExitStatus>;
    return status === 'Success' ? '' : message;
  } catch {
    return text;
  }
}
