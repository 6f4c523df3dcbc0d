/**
 * The HTTP header through which clients discover API servers. A request lists the servers that the client
 * knows, and the response lists the current ones if they differ. The value is a space-separated list of URLs.
 */
export const serversHeader = 'gantry-servers';
