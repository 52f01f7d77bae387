/** What a gateway can know about a GSSAPI exchange (RFC 4752) without holding any key. */

/** The layout of a Wrap token (RFC 4121). */
const WRAP = { id: 0x0504, flags: 2, checksumBytes: 4, rotation: 6, payload: 16 } as const;
const SEALED_FLAG = 0x02;
/** The security layer and the buffer size precede the name. */
const NAME_OFFSET = WRAP.payload + 4;

/**
 * Reads the authorization id from the client's last token, which is signed but not encrypted. The
 * Java client sends its principal there, and Kafka accepts no other name. Other clients may omit it.
 */
export function authorizationId(token: Buffer): string | undefined {
  const isReadable =
    token.length > NAME_OFFSET &&
    token.readUInt16BE(0) === WRAP.id &&
    (token.readUInt8(WRAP.flags) & SEALED_FLAG) === 0 &&
    token.readUInt16BE(WRAP.rotation) === 0;
  if (!isReadable) return undefined;
  const end = token.length - token.readUInt16BE(WRAP.checksumBytes);
  return end > NAME_OFFSET ? token.toString('utf8', NAME_OFFSET, end) : undefined;
}

export function principalRemedy(advertisedHost: string): string {
  return (
    "A Kerberos client requests a ticket for the gateway's host, not the broker's. " +
    `Create the principal kafka/${advertisedHost} (or the clients' sasl.kerberos.service.name in place of kafka), ` +
    "use it on every broker's listener for Headgate, and give clients that host in bootstrap.servers."
  );
}
