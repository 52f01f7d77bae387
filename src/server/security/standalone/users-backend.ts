import { createHmac, randomBytes } from 'node:crypto';
import {
  createScramNonce,
  deriveScramKeys,
  equalInConstantTime,
  isClientProofValid,
  SCRAM_HASHES,
  SCRAM_MECHANISMS,
  type ScramMechanism,
  serverSignature,
} from '../../../security/scram.ts';
import type { IncomingConnection } from '../../dispatch.ts';
import type {
  SaslBackend,
  SaslExchange,
  SaslHandshakeResult,
  SaslStep,
} from '../listener/sasl-backend.ts';
import { type ClientFirst, parseClientFinal, parseClientFirst } from './scram-messages.ts';
import { type Credential, ITERATIONS, principalOf, SALT_BYTES, type Users } from './users-file.ts';

const MECHANISMS = ['PLAIN', ...SCRAM_MECHANISMS];
const QUEUED_PASSWORDS_MAX = 1_000;
const REJECTED: SaslStep = {
  kind: 'failed',
  message: 'Authentication failed: Invalid username or password',
};

type ScramChallenge = {
  readonly first: ClientFirst;
  readonly nonce: string;
  readonly message: string;
};

/** Verifies PLAIN and SCRAM against the salted credentials of a users file. */
export class UsersBackend implements SaslBackend {
  readonly #users: () => Users;
  readonly #sessionLifetimeMs: number;
  readonly #decoyKey = randomBytes(32);
  #lastPasswordCheck: Promise<unknown> = Promise.resolve();
  #queuedPasswords = 0;

  constructor(users: () => Users, sessionLifetimeMs: number) {
    this.#users = users;
    this.#sessionLifetimeMs = sessionLifetimeMs;
  }

  async handshake(mechanism: string): Promise<SaslHandshakeResult> {
    const scram = SCRAM_MECHANISMS.find((name) => name === mechanism);
    const exchange: SaslExchange | undefined =
      mechanism === 'PLAIN' ? this.#plainExchange() : scram && this.#scramExchange(scram);
    return { mechanisms: MECHANISMS, exchange };
  }

  #plainExchange(): SaslExchange {
    let user: string | undefined;
    return {
      claimedUser: () => this.#ifKnown(user),
      step: (bytes, { connection }) => {
        const message = bytes.toString();
        [, user] = message.split('\0', 2);
        return this.#verifyPlain(message, connection);
      },
    };
  }

  /** Verifies a PLAIN message, `[authzid] NUL user NUL password` (RFC 4616). */
  async #verifyPlain(message: string, connection: IncomingConnection): Promise<SaslStep> {
    const [authorizationId, user, password, extra] = message.split('\0', 4);
    if (!user || !password || extra !== undefined) return malformed('PLAIN');
    if (authorizationId !== '' && authorizationId !== user) return malformed('PLAIN');
    const { mechanism, salt, iterations, storedKey } =
      this.#users().get(user)?.credentials[0] ?? this.#credentialOf(user, 'SCRAM-SHA-256');
    const keys = await this.#inTurn(connection, () =>
      deriveScramKeys(mechanism, password, salt, iterations),
    );
    // The user may have been removed while the password waited for its turn.
    const isValid = equalInConstantTime(keys.storedKey, storedKey) && this.#users().has(user);
    return isValid ? this.#accept(user, '') : REJECTED;
  }

  /** Hashes one password at a time, because the store's writes need the same thread pool. */
  #inTurn<T>(connection: IncomingConnection, work: () => Promise<T>): Promise<T> {
    if (this.#queuedPasswords >= QUEUED_PASSWORDS_MAX)
      throw new Error(`${QUEUED_PASSWORDS_MAX} other passwords are waiting to be checked`);
    this.#queuedPasswords += 1;
    const result = this.#lastPasswordCheck.then(() => {
      this.#queuedPasswords -= 1;
      if (connection.isClosed) throw new Error('the client has disconnected');
      return work();
    });
    this.#lastPasswordCheck = result.catch(() => undefined);
    return result;
  }

  #scramExchange(mechanism: ScramMechanism): SaslExchange {
    let challenge: ScramChallenge | undefined;
    return {
      claimedUser: () => this.#ifKnown(challenge?.first.user),
      step: async (bytes) => {
        if (challenge !== undefined)
          return this.#verifyProof(mechanism, challenge, bytes.toString());
        const first = parseClientFirst(bytes.toString());
        if (first === undefined) return malformed(mechanism);
        const { salt, iterations } = this.#credentialOf(first.user, mechanism);
        const nonce = first.nonce + createScramNonce();
        const message = `r=${nonce},s=${salt.toString('base64')},i=${iterations}`;
        challenge = { first, nonce, message };
        return { kind: 'challenge', authBytes: Buffer.from(message) };
      },
    };
  }

  #verifyProof(mechanism: ScramMechanism, challenge: ScramChallenge, message: string): SaslStep {
    const { first, nonce } = challenge;
    const final = parseClientFinal(message);
    // librdkafka before 2.6.1 repeats its own nonce in front of the combined one.
    const nonces = [nonce, first.nonce + nonce];
    if (final?.header !== first.header || !nonces.includes(final.nonce))
      return malformed(mechanism);
    const { storedKey, serverKey } = this.#credentialOf(first.user, mechanism);
    const authMessage = `${first.bare},${challenge.message},${final.withoutProof}`;
    if (!isClientProofValid(mechanism, storedKey, authMessage, final.proof)) return REJECTED;
    const signature = serverSignature(mechanism, serverKey, authMessage);
    return this.#accept(first.user, `v=${signature.toString('base64')}`);
  }

  /**
   * An unknown user gets a credential that no password matches, with a stable salt, so that the
   * exchange does not reveal which users exist.
   */
  #credentialOf(user: string, mechanism: ScramMechanism): Credential {
    const stored = this.#users()
      .get(user)
      ?.credentials.find((item) => item.mechanism === mechanism);
    if (stored !== undefined) return stored;
    const digest = createHmac('sha256', this.#decoyKey).update(`${mechanism} ${user}`).digest();
    const key = randomBytes(SCRAM_HASHES[mechanism].bytes);
    const salt = digest.subarray(0, SALT_BYTES);
    return { mechanism, iterations: ITERATIONS, salt, storedKey: key, serverKey: key };
  }

  #accept(user: string, response: string): SaslStep {
    return {
      kind: 'authenticated',
      authBytes: Buffer.from(response),
      principal: principalOf(user),
      sessionLifetimeMs: this.#sessionLifetimeMs,
    };
  }

  /** The name of an unknown user may be a misplaced password. */
  #ifKnown(user: string | undefined): string | undefined {
    return user !== undefined && this.#users().has(user) ? user : undefined;
  }
}

function malformed(mechanism: string): SaslStep {
  return { kind: 'failed', message: `Authentication failed: Invalid ${mechanism} message` };
}
