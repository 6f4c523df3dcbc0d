/**
 * Parses the ACME settings in the ConfigMap `gantry-acme`. No ACME server is contacted until the operator
 * creates that ConfigMap. Pure functions.
 */
import { acmeRecord } from '../../../api/kinds/certificates/certificate-names.ts';
import type { ConfigMap } from '../../../api/kinds/resources.ts';
import { certificatesIn, readCertificate } from '../../../api/meta/certificates/certificate.ts';
import { messageOf } from '../../../lib/errors.ts';
import { isHttpsUrl } from '../../../lib/https-url.ts';
import type { ChallengeType } from './acme/order.ts';

export interface AcmeSettings {
  directory: string;
  email?: string | undefined;
  agreesToTerms: boolean;
  ca?: string | undefined;
  /** The key ID for external account binding (EAB). */
  bindingKeyId?: string | undefined;
  /**
   * The file name of the program that sets and removes DNS-01 TXT records. The cluster's administrator
   * provides this program.
   */
  dnsProgram?: string | undefined;
  /** The challenge type for non-wildcard hosts. Wildcards always use dns-01. */
  challenge: ChallengeType;
}

/**
 * Parses the ConfigMap `gantry-acme`. Returns the ACME settings, or a `problem` that names an invalid key.
 * Returns undefined if the ConfigMap does not exist. The cluster's own CA then issues the certificates.
 */
export function parseAcmeSettings(
  record: Pick<ConfigMap, 'data'> | undefined,
): AcmeSettings | { problem: string } | undefined {
  if (!record) return undefined;
  const data = record.data ?? {};
  const text = (key: string): string | undefined => data[key]?.trim() || undefined;
  const wrong = Object.entries(checks).flatMap(([key, check]) => {
    const problem = check(text(key));
    return problem ? [`data.${key} ${problem}`] : [];
  });
  const unknown = Object.keys(data).find((key) => !Object.hasOwn(checks, key));
  if (unknown !== undefined)
    wrong.push(`data.${unknown} is not a known key; valid keys are ${Object.keys(checks).join(', ')}`);
  if (wrong[0]) return { problem: `ConfigMap ${acmeRecord.namespace}/${acmeRecord.name}: ${wrong[0]}` };
  return {
    directory: text('directory') ?? '',
    email: text('email'),
    agreesToTerms: text('agree-to-terms') === 'true',
    ca: text('ca.crt'),
    bindingKeyId: text('eab-key-id'),
    dnsProgram: text('dns-program'),
    challenge: text('challenge') === 'dns-01' ? 'dns-01' : 'http-01',
  };
}

type Check = (value: string | undefined) => string | undefined | false;

const checks: Record<string, Check> = {
  directory: (value) => !isHttpsUrl(value) && 'must be the https URL of an ACME directory',
  email: (value) =>
    value !== undefined && !/^[^\s@,?]+@[^\s@,?]+$/.test(value) && 'must be a single email address',
  'agree-to-terms': (value) => ![undefined, 'true', 'false'].includes(value) && 'must be true or false',
  'ca.crt': (value) => value !== undefined && certificateProblem(value),
  'eab-key-id': () => undefined,
  'dns-program': (value) =>
    value !== undefined &&
    !/^\w[\w.-]*$/.test(value) &&
    'must be the file name of a program, without a directory',
  challenge: (value) => ![undefined, 'http-01', 'dns-01'].includes(value) && 'must be http-01 or dns-01',
};

function certificateProblem(pem: string): string | undefined {
  const found = certificatesIn(pem);
  try {
    for (const each of found) readCertificate(each);
  } catch (error) {
    return `is not a valid certificate: ${messageOf(error)}`;
  }
  return found.length === 0 ? 'must be a PEM-encoded certificate' : undefined;
}
