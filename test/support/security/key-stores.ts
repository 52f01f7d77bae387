/** Writes key stores and trust stores with the real keytool and openssl. */

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

export const STORE_PASSWORD = 'store-hunter2';
export const KEY_PASSWORD = 'key-hunter2';

/** Runs a command whose arguments contain no spaces. */
export async function runTool(folder: string, commandLine: string): Promise<void> {
  const [tool = '', ...args] = commandLine.split(' ');
  const fastStart = tool === 'keytool' ? ['-J-XX:TieredStopAtLevel=1', '-J-XX:+UseSerialGC'] : [];
  await promisify(execFile)(tool, [...fastStart, ...args], { cwd: folder, timeout: 60_000 });
}

/**
 * Converts NAME.crt and NAME.key into openssl.p12, key.p12 and key.jks, and ca.crt into trust.p12
 * and trust.jks. Only key.jks has a separate key password.
 */
export async function writeStores(folder: string, name: string): Promise<void> {
  await runTool(
    folder,
    `openssl pkcs12 -export -in ${name}.crt -inkey ${name}.key -name a -passout pass:${STORE_PASSWORD} -out openssl.p12`,
  );
  const importKey = `keytool -importkeystore -srckeystore openssl.p12 -srcalias a -srcstorepass ${STORE_PASSWORD} -deststorepass ${STORE_PASSWORD}`;
  const importAuthority = `keytool -importcert -noprompt -file ca.crt -storepass ${STORE_PASSWORD}`;
  await Promise.all(
    [
      `${importKey} -destkeystore key.p12`,
      `${importKey} -destkeystore key.jks -deststoretype JKS -destkeypass ${KEY_PASSWORD}`,
      `${importAuthority} -keystore trust.p12`,
      `${importAuthority} -keystore trust.jks -storetype JKS`,
    ].map((command) => runTool(folder, command)),
  );
}
