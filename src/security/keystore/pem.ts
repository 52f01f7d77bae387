import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { hasInvalidBytes } from '../../lib/decode-text.ts';
import { decryptKey, type StoreContents } from './store-contents.ts';

/** The headers of a key in OpenSSL's traditional encrypted format. */
const ENCRYPTION_HEADERS = /^Proc-Type:4,ENCRYPTEDDEK-Info:(AES[\w-]+,\w{32}|[\w-]+,\w{16})/;

/** Reads the certificates and private keys in a text, and ignores everything around them. */
export function readPem(text: string): StoreContents {
  if (hasDamagedBeginLine(text)) throw new Error('A BEGIN line is damaged');
  const blocks = text.split('-----BEGIN ').slice(1).map(restoreLineBreaks);
  return {
    certificates: blocks
      .filter(({ label }) => label.endsWith('CERTIFICATE'))
      .map(({ pem }) => new X509Certificate(pem)),
    keys: blocks
      .filter(({ label }) => label.endsWith('PRIVATE KEY'))
      .map(
        ({ pem }) =>
          (password) =>
            readKey(pem, password),
      ),
  };
}

/**
 * Whether a block's BEGIN line is missing or damaged. A parser takes that block for text between the
 * others, so a chain would silently lose an issuer, or a trust store an authority.
 */
export function hasDamagedBeginLine(text: string): boolean {
  const openLabels = new Set<string>();
  for (const [, kind, label = ''] of text.matchAll(/-----(BEGIN|END) ([A-Z0-9 ]+)(?=-----)/g)) {
    if (kind === 'BEGIN') openLabels.add(label);
    else if (!openLabels.delete(label)) return true;
  }
  return text.split(/[\r\n]/).some((line) => line.includes('-----BEGIN ') && hasInvalidBytes(line));
}

function readKey(key: string, passphrase: string): KeyObject {
  return key.includes('ENCRYPTED') ? decryptKey({ key, passphrase }) : createPrivateKey(key);
}

/** In a properties file or an environment variable, line breaks vanish or become spaces or `\n`. */
function restoreLineBreaks(block: string): { readonly label: string; readonly pem: string } {
  const [label = '', content = ''] = block.split('-----');
  const compact = content.replace(/\\[nr]|\s/g, '');
  const [headers = '', cipher] = ENCRYPTION_HEADERS.exec(compact) ?? [];
  const lines = [
    `-----BEGIN ${label}-----`,
    ...(cipher === undefined ? [] : ['Proc-Type: 4,ENCRYPTED', `DEK-Info: ${cipher}`, '']),
    ...(compact.slice(headers.length).match(/.{1,64}/g) ?? []),
    `-----END ${label}-----\n`,
  ];
  return { label, pem: lines.join('\n') };
}
