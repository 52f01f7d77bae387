import {
  createPrivateKey,
  type KeyObject,
  type PrivateKeyInput,
  type X509Certificate,
} from 'node:crypto';

export type StoreContents = {
  readonly certificates: readonly X509Certificate[];
  /** Each function decrypts one key. A trust store can be used without its keys' passwords. */
  readonly keys: readonly ((password: string) => KeyObject)[];
};

/** An unusable key store or trust store. The message contains none of the store's contents. */
export class KeyStoreError extends Error {
  override readonly name = 'KeyStoreError';
  readonly fault: 'contents' | 'storePassword' | 'keyPassword';

  constructor(fault: KeyStoreError['fault'], message: string) {
    super(message);
    this.fault = fault;
  }
}

export function wrongStorePassword(): KeyStoreError {
  return new KeyStoreError(
    'storePassword',
    'the password is wrong or missing, or the store is damaged',
  );
}

export function wrongKeyPassword(): KeyStoreError {
  return new KeyStoreError('keyPassword', 'the password of the private key is wrong or missing');
}

export function decryptKey(input: PrivateKeyInput): KeyObject {
  try {
    return createPrivateKey(input);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ERR_OSSL_EVP_UNSUPPORTED')
      throw wrongKeyPassword();
    throw new KeyStoreError(
      'contents',
      'the private key is encrypted with an obsolete cipher; encrypt it with AES',
    );
  }
}
