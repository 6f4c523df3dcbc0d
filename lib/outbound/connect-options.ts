/** Socket options for every connection to a host name. */

/**
 * Raises the timeout for each address of a host name. By default, Node.js tries the next address after 250 ms,
 * which is less than the round trip to a distant region. Two seconds also leave time to resend a lost SYN.
 */
export const connectOptions = { autoSelectFamilyAttemptTimeout: 2000 } as const;
