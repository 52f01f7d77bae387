/** The limit on a request's URL and headers. The CLI names it when the server answers with 431. */
export const HEADER_BYTES_MAX = 8 * 1_024;
