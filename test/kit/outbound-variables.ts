/**
 * Hides the machine's proxy and CA variables from tests and the processes that they start.
 * Tests use their own servers and CAs. Node.js also parses the extra certificates on every start, which takes
 * longer than most `gantry` commands.
 */
const proxyNames = ['HTTPS_PROXY', 'HTTP_PROXY', 'NO_PROXY'];
const names = [
  'NODE_EXTRA_CA_CERTS',
  'SSL_CERT_FILE',
  'SSL_CERT_DIR',
  ...proxyNames,
  ...proxyNames.map((name) => name.toLowerCase()),
];
const aside = (name: string): string => `GANTRY_TEST_${name}`;

/** Removes the variables from the environment of all processes started from now on. */
export function hideOutboundVariables(): void {
  for (const name of names) {
    if (process.env[name] !== undefined) process.env[aside(name)] = process.env[name];
    delete process.env[name];
  }
}

/** Returns the hidden variables, for a single process that contacts a package registry. */
export function outboundVariables(): NodeJS.ProcessEnv {
  const hidden = names.filter((name) => process.env[aside(name)] !== undefined);
  return Object.fromEntries(hidden.map((name) => [name, process.env[aside(name)]]));
}
