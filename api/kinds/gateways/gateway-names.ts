/** The names that identify Gantry's built-in Gateway implementation. */

/**
 * The `spec.controllerName` of the GatewayClasses that Gantry implements, including the `gantry` class that
 * exists in every cluster.
 */
export const gatewayController = 'gantry.dev/gateway';
export const builtInGatewayClass = 'gantry';
