/**
 * Login programs of kubeconfigs (`exec`): one is run whenever a credential is needed, and prints a token or a
 * certificate. The messages are those of client.authentication.k8s.io.
 */
import { isatty } from 'node:tty';
import { ApiError } from '../../api/meta/api-error.ts';
import { messageOf } from '../../lib/errors.ts';

export const loginVersions = ['client.authentication.k8s.io/v1', 'client.authentication.k8s.io/v1beta1'];

export interface LoginProgram {
  /** One of `loginVersions`. */
  apiVersion: string;
  command: string;
  args: readonly string[];
  /** Beside those of this process. */
  env: Readonly<Record<string, string>>;
  /** Whether it may ask questions at the terminal. */
  interactive: 'Never' | 'IfAvailable' | 'Always';
  /** Told when there is no such program. */
  installHint?: string;
  /** The cluster, for programs that want to know it. */
  cluster?: Readonly<Record<string, unknown>>;
}

export interface Login {
  token?: string;
  /** PEM. */
  clientCertificate?: string;
  clientKey?: string;
  /** Wall clock; absent: until the server refuses it. */
  expiresMs?: number;
}

/** Throws ApiError Unauthorized when the program is not there, fails, or prints anything else. */
export async function logIn(program: LoginProgram): Promise<Login> {
  const { apiVersion, command, args, env, cluster } = program;
  const isTerminal = isatty(0);
  if (program.interactive === 'Always' && !isTerminal) throw failed(program, 'it needs a terminal to ask at');
  const interactive = isTerminal && program.interactive !== 'Never';
  const spec = { interactive, ...(cluster ? { cluster } : {}) };
  const request = JSON.stringify({ apiVersion, kind: 'ExecCredential', spec });
  const { execa } = await import('execa');
  const {
    stdout,
    failed: isFailed,
    ...ended
  } = await execa(command, [...args], {
    env: { ...env, KUBERNETES_EXEC_INFO: request },
    stdin: interactive ? 'inherit' : 'ignore',
    stderr: 'inherit',
    reject: false,
  });
  if (ended.code === 'ENOENT') throw failed(program, `it is not installed. ${program.installHint ?? ''}`);
  if (isFailed) throw failed(program, ended.shortMessage ?? `exit code ${ended.exitCode}`);
  return loginOf(program, stdout);
}

function loginOf(program: LoginProgram, text: string): Login {
  const { apiVersion, kind, status } = parsed(program, text);
  if (kind !== 'ExecCredential' || apiVersion !== program.apiVersion)
    throw failed(
      program,
      `it printed a ${kind} of ${apiVersion}, not an ExecCredential of ${program.apiVersion}`,
    );
  const { token, clientCertificateData, clientKeyData, expirationTimestamp } = status ?? {};
  if (!token && !clientCertificateData) throw failed(program, 'it gave neither a token nor a certificate');
  if (!clientCertificateData !== !clientKeyData)
    throw failed(program, 'a client certificate and its key must come together');
  const expiresMs = expirationTimestamp ? Date.parse(expirationTimestamp) : undefined;
  if (Number.isNaN(expiresMs)) throw failed(program, `${expirationTimestamp} is no time`);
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

function parsed(program: LoginProgram, text: string): ExecCredential {
  try {
    return (JSON.parse(text) as ExecCredential | null) ?? {};
  } catch (error) {
    // What it printed may be a secret.
    throw failed(program, `what it printed is not JSON: ${messageOf(error).replace(/"[^"]*"/g, '…')}`);
  }
}

function failed({ command }: LoginProgram, why: string): ApiError {
  return new ApiError('Unauthorized', `the kubeconfig's login program ${command}: ${why.trim()}`);
}
