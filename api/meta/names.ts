/**
 * Validates names and paths by the rules of RFC 1123 and Kubernetes. Each `…Error` function returns an error
 * message, or undefined if the value is valid.
 */

const label = /^[a-z0-9](?:[-a-z0-9]{0,61}[a-z0-9])?$/;
const longLabel = /^[a-z0-9](?:[-a-z0-9]*[a-z0-9])?$/;
const qualifiedPart = /^[A-Za-z0-9](?:[-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$/;
const environmentName = /^[\x20-\x3c\x3e-\x7e]+$/;
const pathSegment = /^[A-Za-z0-9._:~@!$&'()*+,=-]{1,253}$/;
const configKey = /^[-._a-zA-Z0-9]{1,253}$/;

/**
 * Validates a DNS-1123 label. The names of namespaces, containers, ports and jobs must follow this rule. It
 * applies to jobs because the names of their tasks must be valid host names.
 */
export function dnsLabelError(name: string, maxLength = 63): string | undefined {
  if (name.length > maxLength) return `must be no more than ${maxLength} characters`;
  if (!label.test(name))
    return "must be lower case letters, digits or '-', beginning and ending with a letter or digit (for example 'my-name')";
  return undefined;
}

/**
 * Validates a DNS-1123 subdomain, the rule for most object names. As in Kubernetes, a segment may exceed the
 * 63 characters allowed in host names.
 */
export function dnsSubdomainError(name: string): string | undefined {
  if (name.length > 253) return 'must be no more than 253 characters';
  if (!name.split('.').every((part) => longLabel.test(part))) {
    return "must be lower case letters, digits, '-' or '.', each part beginning and ending with a letter or digit (for example 'my-name' or 'a.example')";
  }
  return undefined;
}

/**
 * Validates a name that must be usable as a URL path segment without escaping, such as the role name
 * system:viewer.
 */
export function pathSegmentError(segment: string): string | undefined {
  return pathSegment.test(segment) && segment !== '.' && segment !== '..'
    ? undefined
    : "must be at most 253 characters, each a letter, a digit or one of ._:~@!$&'()*+,=- (the names '.' and '..' are not allowed)";
}

/** Validates a key of the form `[prefix/]name`, as used for labels, annotations, resources and conditions. */
export function qualifiedNameError(key: string): string | undefined {
  const parts = key.split('/');
  const name = parts.at(-1) ?? '';
  if (parts.length > 2) return "must have at most one '/'";
  if (parts.length === 2 && dnsSubdomainError(parts[0] ?? ''))
    return `prefix part ${dnsSubdomainError(parts[0] ?? '')}`;
  if (!qualifiedPart.test(name))
    return "name part must be 1 to 63 letters, digits, '-', '_' or '.', beginning and ending with a letter or digit";
  return undefined;
}

export function labelValueError(value: string): string | undefined {
  if (value !== '' && !qualifiedPart.test(value)) {
    return "must be empty, or at most 63 letters, digits, '-', '_' or '.', beginning and ending with a letter or digit";
  }
  return undefined;
}

export function environmentNameError(name: string): string | undefined {
  return environmentName.test(name) && name.length <= 1024
    ? undefined
    : "must be printable ASCII characters without '='";
}

export function configKeyError(key: string): string | undefined {
  return configKey.test(key) && key !== '.' && key !== '..'
    ? undefined
    : "must be letters, digits, '-', '_' or '.'";
}

/** Reports whether a path is relative and stays inside its base directory. */
export function isRelativePath(path: string): boolean {
  return isPlainPath(`/${path}`) && !path.startsWith('/');
}

/**
 * Reports whether a path is absolute, is not the root, has at most 4096 characters and contains no `..`
 * segment or NUL.
 */
export function isPlainPath(path: string): boolean {
  const parts = path.split('/').filter((part) => part !== '' && part !== '.');
  return /^\/[^\0]{1,4095}$/.test(path) && parts.length > 0 && !parts.includes('..');
}

const suffixAlphabet = 'bcdfghjklmnpqrstvwxz2456789';

/**
 * Appends five random characters to a `generateName` prefix. Vowels are excluded, so that the suffix cannot
 * spell a word.
 */
export function generatedName(prefix: string, random: { next(): number }): string {
  let suffix = '';
  for (let i = 0; i < 5; i++) suffix += suffixAlphabet[Math.floor(random.next() * suffixAlphabet.length)];
  return prefix.slice(0, 248) + suffix;
}

export function csiDriverNameError(name: unknown): string | undefined {
  return typeof name === 'string' && /^[a-z0-9]([-a-z0-9.]{0,61}[a-z0-9])?$/i.test(name)
    ? undefined
    : "must have 1 to 63 letters, digits, '-' or '.', and start and end with a letter or a digit";
}
