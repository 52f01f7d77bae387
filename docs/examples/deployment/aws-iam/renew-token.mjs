// Keeps a token for Amazon MSK in a file, with the credentials that AWS's SDK finds.
//   node renew-token.mjs REGION FILE
import { renameSync, writeFileSync } from 'node:fs';
import { generateAuthToken } from 'aws-msk-iam-sasl-signer-js';

/** A token normally lasts 15 minutes, so the previous one outlives several failed renewals. */
const INTERVAL_MS = 60_000;
const [region, file] = process.argv.slice(2);
if (!region || !file) throw new Error('Usage: node renew-token.mjs REGION FILE');

/** @type {() => Promise<void>} */
const renew = async () => {
  try {
    const { token } = await generateAuthToken({ region });
    // The rename keeps Headgate from reading half a token.
    writeFileSync(`${file}.new`, token, { mode: 0o600 });
    renameSync(`${file}.new`, file);
  } catch (error) {
    process.stderr.write(`Cannot renew the token in ${file}: ${error}\n`);
  }
};

// The first process of a container ignores SIGTERM unless it has a handler.
process.on('SIGTERM', () => process.exit());
setInterval(renew, INTERVAL_MS);
await renew();
