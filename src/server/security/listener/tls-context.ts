import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { createSecureContext } from 'node:tls';
import type { SettingName } from '../../../config/definitions.ts';
import type { TlsFiles } from '../../../config/listener-security.ts';
import type { SecretSource } from '../../../config/secret-source.ts';
import { hasDamagedBeginLine } from '../../../security/keystore/pem.ts';
import { type ReloadDependencies, ReloadingFiles } from '../../../security/reloading-files.ts';

export type TlsMaterial = {
  /** Options for `tls.createServer`, `server.setSecureContext` and `tls.connect`. */
  readonly options: { readonly cert: string; readonly key: string; readonly ca?: string };
  readonly expiresAtMs: number;
};

/** A validated certificate, key and list of authorities that follow changes to their files. */
export type TlsContext = ReloadingFiles<TlsMaterial>;

const PEM_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]*(?:-----END CERTIFICATE-----)?/g;
/** What `openssl x509 -addtrust clientAuth -addtrust serverAuth` appends to a certificate. */
const TRUSTED_FOR_TLS = Buffer.from('3016301406082b0601050507030206082b06010505070301', 'hex');

/**
 * @param password Supplies the current password of the key, in place of `files.keyPassword`.
 * @throws `SecurityFileError` if the certificate is unreadable, expired or does not match the key.
 */
export function openTlsContext(
  files: TlsFiles,
  dependencies: ReloadDependencies,
  password?: { readonly source: SecretSource; readonly name: SettingName },
): Promise<TlsContext> {
  const { certificateFile, keyFile, caFile } = files;
  return ReloadingFiles.open(
    {
      subject: 'the TLS certificate',
      paths: [certificateFile, keyFile, ...(caFile === undefined ? [] : [caFile])],
      parse(texts, read) {
        // A key without a password does not depend on the files that could supply one.
        const keyPassword =
          password !== undefined && texts[1]?.includes('ENCRYPTED')
            ? password.source.resolve(password.name, read)
            : files.keyPassword;
        return parseMaterial({ ...files, keyPassword }, texts, dependencies.clock.nowMs());
      },
    },
    dependencies,
    password?.source.readAtStartup,
  );
}

/** Whether a client that verifies host names accepts the certificate for this name or IP address. */
export function listsHost({ options }: TlsMaterial, host: string): boolean {
  const leaf = new X509Certificate(options.cert);
  try {
    return (
      (isIP(host) ? leaf.checkIP(host) : leaf.checkHost(host.replace(/\.$/, ''))) !== undefined
    );
  } catch {
    // OpenSSL rejects what no certificate can list, such as an address with a zone.
    return false;
  }
}

function parseMaterial(
  files: TlsFiles,
  [cert = '', keyText = '', ca]: readonly string[],
  nowMs: number,
): TlsMaterial {
  const leaf = parseCertificates(cert, 'the file');
  // Node.js ignores authorities that it cannot parse, and would then reject every client.
  if (ca !== undefined) parseCertificates(ca, `the CA file ${files.caFile}`);
  const privateKey = parseKey(keyText, files);
  if (!leaf.checkPrivateKey(privateKey)) {
    throw new Error(
      `it does not match the key in ${files.keyFile}. Use the key for which it was issued, and put the server's certificate first in the chain.`,
    );
  }
  const expiresAtMs = Date.parse(leaf.validTo);
  if (expiresAtMs <= nowMs) throw new Error(`it expired on ${leaf.validTo}. Renew it.`);
  if (Date.parse(leaf.validFrom) > nowMs)
    throw new Error(`it is not valid until ${leaf.validFrom}. Check the system clock.`);
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
  const options = {
    cert,
    key,
    ...(ca !== undefined && { ca: ca.replace(PEM_CERTIFICATE, asTrustAnchor) }),
  };
  // OpenSSL makes further checks, such as the minimum key size.
  createSecureContext(options);
  return { options, expiresAtMs };
}

/**
 * Java trusts every authority in a trust store, whereas OpenSSL needs a self-signed root unless a
 * certificate is marked as trusted. The TLS server of Node.js ignores `allowPartialTrustChain`.
 */
function asTrustAnchor(pem: string): string {
  const base64 = Buffer.concat([new X509Certificate(pem).raw, TRUSTED_FOR_TLS]).toString('base64');
  const lines = base64.replace(/.{1,64}/g, '$&\n');
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----`;
}

/** Validates every certificate in a file and returns the first. */
function parseCertificates(text: string, subject: string): X509Certificate {
  if (hasDamagedBeginLine(text))
    throw new Error(`${subject} has a PEM block whose BEGIN line is damaged. Replace the file.`);
  try {
    for (const [pem] of text.matchAll(PEM_CERTIFICATE)) new X509Certificate(pem);
    return new X509Certificate(text);
  } catch (cause) {
    const reason = `${subject} is not a list of PEM certificates. Convert a key store with "openssl pkcs12".`;
    throw new Error(reason, { cause });
  }
}

function parseKey(key: string, { keyFile, keyPassword }: TlsFiles): KeyObject {
  try {
    return createPrivateKey({ key, passphrase: keyPassword?.reveal() ?? '' });
  } catch (cause) {
    const reason = key.includes('ENCRYPTED')
      ? `the key in ${keyFile} cannot be decrypted. Set the correct key password.`
      : `${keyFile} does not contain a PEM private key.`;
    throw new Error(reason, { cause });
  }
}
