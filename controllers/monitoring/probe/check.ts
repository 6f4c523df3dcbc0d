/** Runs one check of a Probe's target (HTTP, TCP, gRPC or DNS) as a client would, and reports the result. */
import type { IncomingMessage } from 'node:http';
import { connect } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { Probe } from '../../../api/kinds/resources.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import type { Clock } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import { connectOptions } from '../../../lib/outbound/connect-options.ts';
import { readUpTo } from '../../../lib/read-all.ts';
import { sanitizeOutput } from '../../autoscaling/node-pool/provider/request.ts';
import { guardedEndpoint, type Outgoing, sendGuarded } from '../../toolkit/outgoing/outgoing.ts';
import { checkDns } from './check-dns.ts';

export interface CheckResult {
  isSuccess: boolean;
  /** Why the check failed. */
  message?: string;
  latencyMs: number;
  /** When the target's TLS certificate expires, in RFC 3339 format. Set only for checks over TLS. */
  certificateEndTime?: string;
}

export interface CheckContext {
  outgoing: Outgoing;
  clock: Clock;
  signal: AbortSignal;
}

const maxRedirects = 5;
const maxTextBytes = 1024 * 1024;

/** Runs the check. Failures are returned in the result; the function throws only if `signal` is aborted. */
export async function runCheck(
  spec: Probe['spec'],
  { outgoing, clock, signal }: CheckContext,
): Promise<CheckResult> {
  const limit = AbortSignal.any([signal, AbortSignal.timeout(spec.timeoutSeconds * 1000)]);
  const startMs = clock.monotonicMs();
  const observed: Pick<CheckResult, 'certificateEndTime'> = {};
  try {
    const problem = await problemOf(spec, { outgoing, signal: limit, observed });
    const message = problem === undefined ? undefined : sanitizeOutput(problem);
    const latencyMs = Math.round(clock.monotonicMs() - startMs);
    return {
      isSuccess: message === undefined,
      ...(message === undefined ? {} : { message }),
      latencyMs,
      ...observed,
    };
  } catch (error) {
    signal.throwIfAborted();
    const message = limit.aborted
      ? `no response within ${spec.timeoutSeconds} s`
      : sanitizeOutput(messageOf(error));
    return { isSuccess: false, message, latencyMs: Math.round(clock.monotonicMs() - startMs), ...observed };
  }
}

interface CheckDependencies {
  outgoing: Outgoing;
  signal: AbortSignal;
  observed: { certificateEndTime?: string };
}

function problemOf(
  { http, tcp, grpc, dns }: Probe['spec'],
  dependencies: CheckDependencies,
): Promise<string | undefined> {
  if (http) return checkHttp(http, dependencies);
  if (tcp) return checkTcp(tcp, dependencies);
  if (grpc) return checkGrpc(grpc, dependencies);
  return dns
    ? checkDns(dns, dependencies)
    : Promise.resolve('the probe specifies none of http, tcp, grpc and dns');
}

async function checkTcp(
  { host, port }: { host: string; port: number },
  { outgoing, signal }: CheckDependencies,
): Promise<undefined> {
  const target = outgoing.targetOf(host, port) ?? { address: host, port };
  await new Promise<void>((resolve, reject) => {
    const socket = connect({
      ...connectOptions,
      host: target.address,
      port: target.port,
      signal,
      lookup: outgoing.lookupFor(port),
    });
    socket.once('connect', () => {
      resolve();
      socket.destroy();
    });
    socket.on('error', reject);
  });
}

async function checkGrpc(
  { host, port, service = '' }: NonNullable<Probe['spec']['grpc']>,
  { outgoing, signal }: CheckDependencies,
): Promise<string | undefined> {
  const target = await guardedEndpoint(outgoing, { host, port }, signal);
  const { checkGrpcHealth } = await import('../../../client/transport/grpc-health.ts');
  const place = target.host.includes(':') ? `[${target.host}]` : target.host;
  const status = await checkGrpcHealth({ address: `${place}:${target.port}`, service }, signal);
  return status === 'SERVING'
    ? undefined
    : `the gRPC health status of ${service || 'the server'} is ${status}`;
}

type HttpSpec = NonNullable<Probe['spec']['http']>;

async function checkHttp(http: HttpSpec, dependencies: CheckDependencies): Promise<string | undefined> {
  let url = new URL(http.url);
  for (let redirects = 0; redirects <= maxRedirects; redirects++) {
    const response = await getOnce(url, http, dependencies);
    const { statusCode: status = 0, headers } = response;
    const isExpectedStatus =
      http.status === undefined ? status >= 200 && status < 300 : status === http.status;
    if (
      !isExpectedStatus &&
      status >= 300 &&
      status < 400 &&
      URL.canParse(headers.location ?? '', url.href)
    ) {
      response.destroy();
      url = new URL(headers.location ?? '', url);
      if (!/^https?:$/.test(url.protocol)) return 'redirected to a URL that is not http or https';
      continue;
    }
    const hasText = !isExpectedStatus || http.text === undefined || (await contains(response, http.text));
    response.destroy();
    if (!isExpectedStatus) return `the target responded with HTTP ${status}`;
    return hasText ? undefined : `the response body does not contain ${JSON.stringify(http.text)}`;
  }
  return `more than ${maxRedirects} redirects`;
}

function getOnce(
  url: URL,
  { caBundle }: HttpSpec,
  { outgoing, signal, observed }: CheckDependencies,
): Promise<IncomingMessage> {
  const observeCertificate = (socket: TLSSocket): void => {
    const endMs = Date.parse(socket.getPeerCertificate().valid_to);
    if (Number.isNaN(endMs)) return;
    // Redirects can involve several certificates. Report the one that expires first.
    const ends = [timestamp(endMs), observed.certificateEndTime].filter((end) => end !== undefined);
    observed.certificateEndTime = ends.sort()[0]!;
  };
  return sendGuarded(outgoing, url, {
    headers: { 'user-agent': 'gantry-probe', accept: '*/*' },
    ca: caBundle === undefined ? undefined : Buffer.from(caBundle, 'base64'),
    signal,
    onRequest: (request) => {
      if (url.protocol === 'https:')
        request.once('socket', (socket) =>
          socket.once('secureConnect', () => observeCertificate(socket as TLSSocket)),
        );
    },
  });
}

/** Returns whether the first `maxTextBytes` of the response body contain the text. Reads no further. */
async function contains(response: IncomingMessage, text: string): Promise<boolean> {
  return (await readUpTo(response, maxTextBytes)).includes(text);
}
