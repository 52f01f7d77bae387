import { array, i16, message, str } from '../schema.ts';

/** Schema of the SaslHandshake request (API key 17). */
export const saslHandshakeRequest = message(
  { versions: [0, 1] },
  {
    mechanism: str,
  },
);

/** Schema of the SaslHandshake response (API key 17). */
export const saslHandshakeResponse = message(
  { versions: [0, 1] },
  {
    errorCode: i16,
    mechanisms: array(str),
  },
);
