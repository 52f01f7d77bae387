import type { Decoder, Encoder } from './compile.ts';
import { compileDecoder, compileEncoder } from './compile.ts';
import type { AnyMessage } from './schema.ts';
import { WireError } from './wire-error.ts';

/**
 * Lazily compiles and caches the decoder and encoder for each version of a message. Requesting an
 * unsupported version throws {@link WireError}.
 */
export class Codecs {
  private readonly decoders: (Decoder<unknown> | undefined)[] = [];
  private readonly encoders: (Encoder | undefined)[] = [];
  private readonly title: string;
  private readonly message: AnyMessage | undefined;

  /**
   * @param title The subject of error messages, such as `The Metadata request`.
   * @param message The schema. If it is undefined, every version is unsupported.
   */
  constructor(title: string, message: AnyMessage | undefined) {
    this.title = title;
    this.message = message;
  }

  decoder(version: number): Decoder<unknown> {
    const cached = this.decoders[version];
    if (cached !== undefined) return cached;
    const compiled = compileDecoder(this.schemaFor(version), version);
    this.decoders[version] = compiled;
    return compiled;
  }

  encoder(version: number): Encoder {
    const cached = this.encoders[version];
    if (cached !== undefined) return cached;
    const compiled = compileEncoder(this.schemaFor(version), version);
    this.encoders[version] = compiled;
    return compiled;
  }

  private schemaFor(version: number): AnyMessage {
    const { message, title } = this;
    if (message === undefined) throw new WireError(`${title} is not supported`, 0);
    const { minVersion, maxVersion } = message;
    if (!Number.isInteger(version) || version < minVersion || version > maxVersion) {
      const range = `${minVersion} to ${maxVersion}`;
      throw new WireError(`${title} has no version ${version}, expected ${range}`, 0);
    }
    return message;
  }
}
