/**
 * Selects the transport of a streaming request from its headers:
 *
 * - websocket: one WebSocket with channel messages (kubectl 1.30 and later, gantry and most libraries; see
 *   message-forms.ts).
 * - spdy: streams on one SPDY/3.1 connection (kubectl up to 1.29; port-forward up to 1.30).
 * - spdy tunnel: a SPDY connection inside a WebSocket (port-forward in kubectl 1.31 and later).
 */
import type { Duplex } from 'node:stream';
import type { WebSocket } from 'ws';
import { ApiError } from '../../meta/api-error.ts';
import { streamProtocols } from '../../meta/streams/stream-channels.ts';
import { type AttachRequest, agreedProtocol } from '../../meta/streams/stream-requests.ts';
import { clientProtocol, type MessageForm, plainForm } from './message-forms.ts';
import type { MessageStream } from './message-stream.ts';

/** The parts of a request that determine its streaming transport. */
export interface UpgradeRequest {
  mayUpgrade?: boolean;
  headers: Readonly<Record<string, string | undefined>>;
}

type OpenPort = (port: number) => Promise<WebSocket>;

/**
 * The destination to which a client's upgraded connection is relayed. Usually this is one stream to a node
 * agent. For SPDY port-forward, it is a function that opens a new agent stream for each forwarded connection.
 */
export type AgentSide =
  | { over: 'websocket'; agent: MessageStream; form: MessageForm }
  | { over: 'spdy'; agent: WebSocket; request: AttachRequest }
  | { over: 'spdy ports'; open: OpenPort }
  /** A raw byte stream in whatever protocol the proxied server negotiated. */
  | { over: 'bytes'; server: Duplex }
  | { over: 'spdy ports tunnel'; open: OpenPort };

export interface Transport {
  over: AgentSide['over'];
  /** The subprotocol to use with the node agent. */
  protocol: string;
  /** The encoding of messages to and from the client. */
  form: MessageForm;
  /** The headers of the 101 response to the client. */
  headers: Record<string, string>;
}

const portProtocol = 'portforward.k8s.io';
const tunnelProtocol = `SPDY/3.1+${portProtocol}`;
const webSocketHeader = 'sec-websocket-protocol';
const spdyHeader = 'x-stream-protocol-version';

/**
 * Selects the transport, SPDY or WebSocket, for an exec or attach request. Throws ApiError BadRequest if the
 * request does not ask for a supported protocol.
 */
export function channelTransport(request: UpgradeRequest): Transport {
  if (isSpdy(request)) return spdy(request, 'spdy', streamProtocols);
  return webSocket(request);
}

/**
 * Selects the transport for a port-forward request: SPDY, WebSocket, or SPDY tunneled over WebSocket. Throws
 * ApiError BadRequest if the client requests no supported protocol.
 */
export function portTransport(request: UpgradeRequest): Transport {
  if (isSpdy(request)) return spdy(request, 'spdy ports', [portProtocol]);
  const offered = request.headers[webSocketHeader]?.split(',').map((word) => word.trim());
  if (!offered?.includes(tunnelProtocol)) return webSocket(request);
  const headers = { [webSocketHeader]: tunnelProtocol };
  return { over: 'spdy ports tunnel', protocol: streamProtocols[0], form: plainForm, headers };
}

function isSpdy({ mayUpgrade, headers }: UpgradeRequest): boolean {
  return mayUpgrade === true && headers['upgrade']?.toLowerCase() === 'spdy/3.1';
}

function spdy(request: UpgradeRequest, over: AgentSide['over'], supported: readonly string[]): Transport {
  const protocol = agreedProtocol(request.headers[spdyHeader], supported, spdyHeader);
  const headers = { connection: 'Upgrade', upgrade: 'SPDY/3.1', [spdyHeader]: protocol };
  return { over, protocol: streamProtocols[0], form: plainForm, headers };
}

function webSocket({ mayUpgrade, headers }: UpgradeRequest): Transport {
  if (!mayUpgrade || headers['upgrade']?.toLowerCase() !== 'websocket')
    throw new ApiError(
      'BadRequest',
      'this endpoint is a bidirectional stream and requires an upgrade to websocket or SPDY/3.1',
    );
  const { name, form, agent: protocol } = clientProtocol(headers[webSocketHeader]);
  return {
    over: 'websocket',
    protocol,
    form,
    headers: name === undefined ? {} : { [webSocketHeader]: name },
  };
}
