/**
 * Manages DNS-01 TXT records by running a program that the cluster operator supplies (see
 * docs/networking/tls-certificates.md). When the program sets a record, it exits once the record is visible
 * to the ACME server. When it removes a record, it exits once the record is gone.
 */
import { ApiError } from '../../../api/meta/api-error.ts';
import { programProblem, runProgram } from '../../toolkit/operator-program.ts';
import type { Challenge } from './acme/order.ts';

export interface DnsProgram {
  /**
   * The directory that contains the programs that may be run to update DNS records. If unset, no program may
   * be run.
   */
  directory: string | undefined;
  program: string;
  signal: AbortSignal;
}

export const dnsProgramsFlag = '--dns-programs';
const timeoutMs = 300_000;

export function dnsProgramProblem({
  directory,
  program,
}: Omit<DnsProgram, 'signal'>): Promise<string | undefined> {
  return programProblem({ directory, flag: dnsProgramsFlag }, [program]);
}

/**
 * Sets or removes the TXT record for an ACME challenge, by running a program that the cluster operator
 * supplies. If the program fails, throws ApiError ServiceUnavailable with the program's error message.
 */
export async function changeRecord(
  verb: 'set' | 'remove',
  { host, txt }: Pick<Challenge, 'host' | 'txt'>,
  { directory = '', program, signal }: DnsProgram,
): Promise<void> {
  const record = { do: verb, name: `_acme-challenge.${host}`, value: txt };
  const environment = { GANTRY_DO: verb, GANTRY_NAME: record.name, GANTRY_VALUE: txt };
  const answer = await runProgram({
    directory,
    command: [program],
    environment,
    input: record,
    timeoutMs,
    signal,
  });
  if (!answer.ok) throw new ApiError('ServiceUnavailable', answer.message);
}
