/**
 * Makes a worker on the release's Node.js start programs with the system's, as all other workers do. Tests copy
 * `process.execPath` into images and containers, where the release's would lack its libraries.
 */
process.execPath = process.env['GANTRY_TEST_SYSTEM_NODE'] ?? process.execPath;
