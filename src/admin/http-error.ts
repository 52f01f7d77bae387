/** The stable names of errors, which docs/reference/admin-api.md lists. Add new ones, but never change one. */
export const HTTP_ERROR_CODES = [
  'unavailable',
  'unknownGroup',
  'classicGroup',
  'unknownProcess',
  'ambiguousProcess',
  'disabled',
  'lastProcess',
  'sharedProcessId',
  'noWarmups',
  'noOffsets',
  'lostTopic',
  'unmovableStore',
  'suspended',
  'notDraining',
  'migration',
  'emptyGroup',
  'notReady',
  'notGateway',
  'handBackBlocked',
  'unknownTopic',
  'notGuarded',
  'readOnly',
] as const;

export type HttpErrorCode = (typeof HTTP_ERROR_CODES)[number];

/** The body of an error response. */
export type ErrorResponse = { readonly error: string; readonly code?: HttpErrorCode };

/** An error whose status, message and code are sent to the HTTP client. */
export class HttpError extends Error {
  override readonly name = 'HttpError';
  readonly status: number;
  readonly body: ErrorResponse;
  constructor(
    status: number,
    message: string,
    { code, ...options }: { readonly cause?: unknown; readonly code?: HttpErrorCode } = {},
  ) {
    super(message, options);
    this.status = status;
    this.body = { error: message, ...(code && { code }) };
  }
}

/** The reason with which a request's signal aborts. It ends the work that is left when a response closes. */
export const ABANDONED = new HttpError(503, 'The client no longer waits for the response');
