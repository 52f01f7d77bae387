/** An error whose status and message are sent to the HTTP client. */
export class HttpError extends Error {
  override readonly name = 'HttpError';
  readonly status: number;
  constructor(status: number, message: string, options?: { readonly cause: unknown }) {
    super(message, options);
    this.status = status;
  }
}
