/**
 * Behind a proxy, machines name their authorities in NODE_EXTRA_CA_CERTS, and Node.js reads them all whenever it starts: that
 * takes longer than most commands of `gantry`. Tests start thousands of processes, and bring their own authorities.
 */
const name = 'NODE_EXTRA_CA_CERTS';
const aside = 'GANTRY_TEST_EXTRA_CA_CERTS';

/** For all processes that this one starts from now on. */
export function setAuthoritiesAside(): void {
  if (process.env[name] !== undefined) process.env[aside] = process.env[name];
  delete process.env[name];
}

/** For a test whose processes ask the npm registry. */
export function trustExtraAuthorities(): void {
  if (process.env[aside] !== undefined) process.env[name] = process.env[aside];
}
