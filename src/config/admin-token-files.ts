import type { Secret } from '../lib/secret.ts';
import type { FileSource } from '../security/reloading-files.ts';
import { type SecretPair, type SecretSource, secretPairFiles } from './secret-source.ts';
import { adminTokenProblem, readTokenProblem } from './security-checks.ts';

export type AdminTokenSet = SecretPair & { readonly readOnly?: Secret | undefined };

/** The tokens are reloaded together, so that the read-only token can never equal an admin token. */
export function adminTokenFiles(secrets: SecretSource): FileSource<AdminTokenSet> {
  const pair = secretPairFiles(secrets, ['admin.token', 'admin.previous.token'], adminTokenProblem);
  return {
    subject: pair.subject,
    parse(texts, read, known) {
      const admin = pair.parse(texts, read, known);
      const readOnly = secrets.resolve('admin.read.token', read);
      const problem = readTokenProblem(readOnly, [admin.current, admin.previous]);
      if (problem !== undefined) throw new Error(`admin.read.token: ${problem}`);
      const isSame = readOnly?.reveal() === known?.readOnly?.reveal() && admin === known;
      return known !== undefined && isSame ? known : { ...admin, readOnly };
    },
  };
}
