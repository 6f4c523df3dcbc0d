/** Socket options for every connection to a host name. */

/**
 * If a name has several addresses, Node.js abandons each connection attempt but the last after 250 ms. That
 * is less than the round trip to a distant region. This timeout also leaves time to resend a lost SYN.
 */
export const connectOptions = { autoSelectFamilyAttemptTimeout: 2000 } as const;
