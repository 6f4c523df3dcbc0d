/** The names that identify Gantry's built-in Gateway implementation. */

/**
 * The controllerName of GatewayClasses that Gantry implements, and the name of the class that exists in every
 * cluster.
 */
export const gatewayController = 'gantry.dev/gateway';
export const builtInGatewayClass = 'gantry';
