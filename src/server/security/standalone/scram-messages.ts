/** Parses the two messages of a SCRAM client (RFC 5802). Each parser returns undefined for bad input. */

import { unescapeScramName } from '../../../security/scram.ts';

export type ClientFirst = {
  /** The GS2 header, which the final message repeats in Base64. */
  readonly header: string;
  /** The message without its header. */
  readonly bare: string;
  readonly user: string;
  readonly nonce: string;
};

export type ClientFinal = {
  readonly withoutProof: string;
  readonly header: string;
  readonly nonce: string;
  readonly proof: Buffer;
};

/** Channel binding, and acting on behalf of another user, are rejected. */
export function parseClientFirst(message: string): ClientFirst | undefined {
  const match = /^([ny],(?:a=([^,]+))?,)(n=([^,]+),r=([!-+\--~]+)(?:,.*)?)$/.exec(message);
  if (match === null) return undefined;
  const [, header = '', authorizationId, bare = '', name = '', nonce = ''] = match;
  const user = unescapeScramName(name);
  if (user === undefined || (authorizationId ?? name) !== name) return undefined;
  return { header, bare, user, nonce };
}

export function parseClientFinal(message: string): ClientFinal | undefined {
  const match = /^(c=([^,]+),r=([^,]+)(?:,.*)?),p=([A-Za-z0-9+/=]+)$/.exec(message);
  if (match === null) return undefined;
  const [, withoutProof = '', binding = '', nonce = '', proof = ''] = match;
  const header = Buffer.from(binding, 'base64').toString();
  return { withoutProof, header, nonce, proof: Buffer.from(proof, 'base64') };
}
