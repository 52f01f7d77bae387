import { type ReadFile, ReloadingFiles } from '../reloading-files.ts';
import type { ClientSecurity, ClientTls, SaslExchange, SaslLogin } from './client-security.ts';

/**
 * Returns security settings that follow the files which `load` reads.
 *
 * @param load Throws if the files are unreadable or invalid.
 * @param readFirst Supplies the files of the first load.
 */
export function reloadingSecurity(
  load: (read: ReadFile) => ClientSecurity,
  readFirst: ReadFile,
): ClientSecurity {
  const files = new ReloadingFiles<ClientSecurity>(
    {
      subject: 'the upstream credentials',
      parse(_, read, previous) {
        const next = load(read);
        if (previous !== undefined) checkReplacement(previous, next);
        return next;
      },
    },
    readFirst,
  );
  const { tls, sasl } = files.current;
  return {
    ...files.current,
    tls: tls && followTls(files, tls),
    sasl: sasl && followLogin(files, sasl),
    files,
  };
}

/**
 * Only credentials can change. The checks at startup depend on the kind of protection, and a
 * truncated file must not weaken it.
 */
function checkReplacement(previous: ClientSecurity, next: ClientSecurity): void {
  const aspects: Readonly<Record<string, (security: ClientSecurity) => unknown>> = {
    'security.protocol': ({ protocol }) => protocol,
    'sasl.mechanism': ({ sasl }) => sasl?.mechanism,
    'ssl.endpoint.identification.algorithm': ({ tls }) => tls?.verifiesHostName,
    'ssl.truststore.location': ({ tls }) => tls?.hasTrustStore,
    'ssl.keystore.location': ({ tls }) => tls?.hasClientCertificate,
  };
  for (const [property, aspectOf] of Object.entries(aspects)) {
    if (aspectOf(previous) === aspectOf(next)) continue;
    throw new Error(`this change to ${next.nameOf(property)} needs a restart`);
  }
  const certificate = next.tls?.clientCertificate();
  if (certificate === undefined) return;
  if (certificate.fingerprint256 === previous.tls?.clientCertificate()?.fingerprint256) return;
  const { validFrom, validTo } = certificate;
  if (Date.now() < Date.parse(validFrom) || Date.now() > Date.parse(validTo)) {
    throw new Error(`the new client certificate is valid only from ${validFrom} to ${validTo}`);
  }
}

function followTls(files: ReloadingFiles<ClientSecurity>, first: ClientTls): ClientTls {
  const current = () => files.current.tls ?? first;
  return {
    ...first,
    context(warn) {
      files.refresh(warn);
      return current().context();
    },
    contextWith: (identity) => current().contextWith(identity),
    clientCertificate: () => current().clientCertificate(),
  };
}

/**
 * Logs in with the latest credentials, and falls back to the last others that a broker accepted.
 * They are kept after the latest ones have worked, because brokers can change one at a time.
 */
function followLogin(files: ReloadingFiles<ClientSecurity>, first: SaslLogin): SaslLogin {
  const latest = () => files.current.sasl ?? first;
  let accepted = first;
  let acceptedBefore: SaslLogin | undefined;
  return {
    ...first,
    async prepare(): Promise<SaslExchange> {
      files.refresh();
      const login = latest();
      const exchange = await login.prepare();
      return async (roundTrip) => {
        await exchange(roundTrip);
        if (login === accepted) return;
        acceptedBefore = accepted;
        accepted = login;
      };
    },
    fallback: () => (accepted === latest() ? acceptedBefore : accepted),
  };
}
