/**
 * Exec credential plugins (`exec` in a kubeconfig): programs that print a token or client certificate when
 * the client needs one. The protocol is client.authentication.k8s.io.
 */

import { existsSync } from 'node:fs';
import { basename, delimiter, extname, isAbsolute, join } from 'node:path';
import { isatty } from 'node:tty';
import { ApiError } from '../../api/meta/api-error.ts';
import { messageOf } from '../../lib/errors.ts';
import { isWindows } from '../../lib/platform.ts';

export const loginVersions = ['client.authentication.k8s.io/v1', 'client.authentication.k8s.io/v1beta1'];

export interface ExecPlugin {
  /** The ExecCredential API version; one of `loginVersions`. */
  apiVersion: string;
  command: string;
  args: readonly string[];
  /** Environment variables to add to those of this process. */
  env: Readonly<Record<string, string>>;
  /** Whether the plugin may prompt the user on the terminal. */
  interactive: 'Never' | 'IfAvailable' | 'Always';
  /** The message to show if the plugin is not installed. */
  installHint?: string;
  /** The cluster information passed to plugins that set `provideClusterInfo`. */
  cluster?: Readonly<Record<string, unknown>>;
}

export interface Login {
  token?: string;
  /** The PEM-encoded client certificate. */
  clientCertificate?: string;
  clientKey?: string;
  /** The expiry time in Unix milliseconds. If unset, the credential is used until the server rejects it. */
  expiresMs?: number;
}

/**
 * Runs the plugin and returns its credential. Throws ApiError Unauthorized if the plugin is missing, fails or
 * prints invalid output.
 */
export async function logIn(program: ExecPlugin): Promise<Login> {
  const { apiVersion, command, args, env, cluster } = program;
  const isTerminal = isatty(0);
  if (program.interactive === 'Always' && !isTerminal)
    throw failed(program, 'interactiveMode is Always, but standard input is not a terminal');
  const interactive = isTerminal && program.interactive !== 'Never';
  const spec = { interactive, ...(cluster ? { cluster } : {}) };
  const request = JSON.stringify({ apiVersion, kind: 'ExecCredential', spec });
  const notInstalled = (): ApiError =>
    failed(program, `the command is not installed. ${program.installHint ?? ''}`);
  const file = isWindows ? findOnWindows(command) : command;
  if (file === undefined) throw notInstalled();
  const { execa } = await import('execa');
  const {
    stdout,
    failed: isFailed,
    ...ended
  } = await execa(file, [...args], {
    env: { ...env, KUBERNETES_EXEC_INFO: request },
    stdin: interactive ? 'inherit' : 'ignore',
    stderr: 'inherit',
    reject: false,
  });
  if (ended.code === 'ENOENT') throw notInstalled();
  if (isFailed) throw failed(program, ended.shortMessage ?? `exit code ${ended.exitCode}`);
  return loginOf(program, stdout);
}

/**
 * Finds a program or batch file in the PATH. Left to itself, execa would first look in the current directory, and
 * would pass a missing program to cmd.exe, whose failure cannot be told from that of the program.
 */
function findOnWindows(command: string): string | undefined {
  const { PATH = '', PATHEXT = '.COM;.EXE;.BAT;.CMD' } = process.env;
  const directories = PATH.replaceAll('"', '').split(delimiter).filter(isAbsolute);
  const stems = basename(command) === command ? directories.map((each) => join(each, command)) : [command];
  const extensions = [...(extname(command) ? [''] : []), ...PATHEXT.toLowerCase().split(';').filter(Boolean)];
  return stems.flatMap((stem) => extensions.map((extension) => stem + extension)).find(existsSync);
}

function loginOf(program: ExecPlugin, text: string): Login {
  const { apiVersion, kind, status } = parsed(program, text);
  if (kind !== 'ExecCredential' || apiVersion !== program.apiVersion)
    throw failed(
      program,
      `the output is a ${kind} of ${apiVersion}, not an ExecCredential of ${program.apiVersion}`,
    );
  const { token, clientCertificateData, clientKeyData, expirationTimestamp } = status ?? {};
  if (!token && !clientCertificateData)
    throw failed(program, 'the output contains neither a token nor a certificate');
  if (!clientCertificateData !== !clientKeyData)
    throw failed(program, 'a client certificate and its key must be returned together');
  const expiresMs = expirationTimestamp ? Date.parse(expirationTimestamp) : undefined;
  if (Number.isNaN(expiresMs))
    throw failed(program, `expirationTimestamp ${expirationTimestamp} is not a valid time`);
  return {
    ...(token ? { token } : {}),
    ...(clientCertificateData ? { clientCertificate: clientCertificateData } : {}),
    ...(clientKeyData ? { clientKey: clientKeyData } : {}),
    ...(expiresMs === undefined ? {} : { expiresMs }),
  };
}

interface ExecCredential {
  apiVersion?: string;
  kind?: string;
  status?: Partial<
    Record<'token' | 'clientCertificateData' | 'clientKeyData' | 'expirationTimestamp', string>
  >;
}

function parsed(program: ExecPlugin, text: string): ExecCredential {
  try {
    return (JSON.parse(text) as ExecCredential | null) ?? {};
  } catch (error) {
    // Redact quoted text from the parse error, because the output may contain a secret.
    throw failed(program, `the output is not JSON: ${messageOf(error).replace(/"[^"]*"/g, '…')}`);
  }
}

function failed({ command }: ExecPlugin, why: string): ApiError {
  return new ApiError('Unauthorized', `exec credential plugin ${command}: ${why.trim()}`);
}
