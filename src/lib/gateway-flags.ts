/**
 * The flags with which a hint turns a standalone server into a gateway. They include a new data
 * directory, because a gateway refuses a store that was created in standalone mode.
 */
export const GATEWAY_FLAGS = '--upstream HOST:PORT --data-dir ./gateway-data';
