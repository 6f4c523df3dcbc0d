/**
 * Parses exec, attach and port-forward requests, and formats the response that rejects one. Shared by the API
 * server and the node agent. Pure functions.
 */
import { ApiError } from '../api-error.ts';
import { flagOf } from '../query-values.ts';

/** The standard streams that the client requests. */
export interface AttachRequest {
  stdin: boolean;
  stdout: boolean;
  stderr: boolean;
  tty: boolean;
}

export interface ExecRequest extends AttachRequest {
  command: string[];
}

const maxArguments = 1000;

/** Parses the query of an exec request. Throws ApiError BadRequest if it is invalid. */
export function execRequestOf(query: URLSearchParams): ExecRequest {
  const command = query.getAll('command');
  if (command.length === 0 || command[0] === '')
    throw new ApiError('BadRequest', 'the "command" query parameter is missing; specify the command to run');
  if (command.length > maxArguments)
    throw new ApiError(
      'BadRequest',
      `a command may have at most ${maxArguments} arguments, but this one has ${command.length}`,
    );
  if (command.some((word) => word.includes('\0')))
    throw new ApiError('BadRequest', 'a command may not contain NUL characters');
  return { command, ...attachRequestOf(query) };
}

/** Parses the stream flags. stdout and stderr default to true; stdin and tty default to false. */
export function attachRequestOf(query: URLSearchParams): AttachRequest {
  const tty = flagOf(query, 'tty');
  return {
    tty,
    stdin: flagOf(query, 'stdin'),
    stdout: flagOf(query, 'stdout', true),
    // With a TTY, there is no separate stderr stream, because the terminal merges stderr into stdout.
    stderr: flagOf(query, 'stderr', true) && !tty,
  };
}

export function execQuery({ command, ...flags }: ExecRequest): URLSearchParams {
  const words = command.map((word): [string, string] => ['command', word]);
  return new URLSearchParams([...words, ...attachQuery(flags)]);
}

export function attachQuery({ stdin, stdout, stderr, tty }: AttachRequest): URLSearchParams {
  const flags = Object.entries({ stdin, stdout, stderr, tty });
  return new URLSearchParams(flags.map(([name, value]): [string, string] => [name, String(value)]));
}

const maxPorts = 16;

/**
 * Parses the port numbers in the query string of a port-forward request. Accepts both `ports=80,443`, as
 * Kubernetes does, and `port=80&port=443`. Throws ApiError BadRequest if the ports are invalid.
 */
export function portsOf(query: URLSearchParams): number[] {
  const texts = [...query.getAll('ports'), ...query.getAll('port')].flatMap((text) => text.split(','));
  const ports = texts.map((text) => (/^\d{1,5}$/.test(text) ? Number(text) : 0));
  const isRight = ports.every((port) => port >= 1 && port <= 65_535);
  if (isRight && ports.length > 0 && ports.length <= maxPorts) return ports;
  throw new ApiError(
    'BadRequest',
    `the "ports" query parameter must list at most ${maxPorts} ports, each between 1 and 65535`,
  );
}

/** Parses the port of a port-forward request, for cases where the request must specify exactly one port. */
export function portOf(query: URLSearchParams): number {
  const [port = 0, ...others] = portsOf(query);
  if (others.length > 0)
    throw new ApiError('BadRequest', 'the "ports" query parameter must specify exactly one port');
  return port;
}

/**
 * Returns the first protocol in `supported` that the client offers. Throws ApiError BadRequest if the client
 * offers none of them.
 */
export function agreedProtocol<T extends string>(
  offered: string | undefined,
  supported: readonly T[],
  header = 'Sec-WebSocket-Protocol',
): T {
  const words = (offered ?? '').split(',').map((word) => word.trim());
  const agreed = supported.find((protocol) => words.includes(protocol));
  if (agreed !== undefined) return agreed;
  throw new ApiError(
    'BadRequest',
    `the ${header} header must include one of the supported protocols: ${supported.join(', ')}`,
  );
}

/** Returns the raw HTTP response that rejects an upgrade request with the error and closes the connection. */
export function upgradeErrorResponse(error: ApiError): string {
  const body = JSON.stringify(error.toStatus());
  return [
    `HTTP/1.1 ${error.status} ${error.reason}`,
    'content-type: application/json',
    `content-length: ${Buffer.byteLength(body)}`,
    'connection: close',
    '',
    body,
  ].join('\r\n');
}
