/** A group token opens one group's drain, joined, scaling and accept-loss routes, in place of the admin token. */

import { createHmac } from 'node:crypto';
import type { Secret } from '../lib/secret.ts';

const FORMAT = /^group\.([\w-]+)\.[\w-]{43}$/;

/** The token names its group, so that a request for another group gets a precise error. */
export function groupToken(adminToken: Secret, groupId: string): string {
  const subject = `group.${Buffer.from(groupId).toString('base64url')}`;
  const mac = createHmac('sha256', adminToken.reveal()).update(subject).digest('base64url');
  return `${subject}.${mac}`;
}

/** Returns the group that a token claims to be for, without verifying the token. */
export function claimedGroupId(token: string): string | undefined {
  const encoded = FORMAT.exec(token)?.[1];
  return encoded && Buffer.from(encoded, 'base64url').toString();
}
