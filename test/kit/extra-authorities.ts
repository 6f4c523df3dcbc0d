/**
 * Hides NODE_EXTRA_CA_CERTS from the processes that tests start. Machines behind a proxy set it, and Node.js
 * parses those certificates on every start, which takes longer than most `gantry` commands. Tests start
 * thousands of processes and use their own CAs.
 */
const name = 'NODE_EXTRA_CA_CERTS';
const aside = 'GANTRY_TEST_EXTRA_CA_CERTS';

/** Removes the variable from the environment of all processes started from now on. */
export function hideExtraCaCerts(): void {
  if (process.env[name] !== undefined) process.env[aside] = process.env[name];
  delete process.env[name];
}

/** Restores the variable, for a test whose processes contact the npm registry. */
export function restoreExtraCaCerts(): void {
  if (process.env[aside] !== undefined) process.env[name] = process.env[aside];
}
