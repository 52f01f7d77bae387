import type { Log } from '../../actors/ports.ts';

export type LogLine = {
  readonly level: 'debug' | 'info' | 'warn' | 'error';
  readonly fields: object;
  readonly text: string;
};

/** A logger that records its lines for assertions. */
export class RecordingLogger implements Log {
  readonly lines: LogLine[] = [];

  debug(fields: object, text: string): void {
    this.lines.push({ level: 'debug', fields, text });
  }

  info(fields: object, text: string): void {
    this.lines.push({ level: 'info', fields, text });
  }

  warn(fields: object, text: string): void {
    this.lines.push({ level: 'warn', fields, text });
  }

  error(fields: object, text: string): void {
    this.lines.push({ level: 'error', fields, text });
  }

  /** Returns the messages logged at `level`, in order. */
  texts(level: LogLine['level']): readonly string[] {
    return this.lines.filter((line) => line.level === level).map(({ text }) => text);
  }

  get nonDebugLines(): readonly LogLine[] {
    return this.lines.filter(({ level }) => level !== 'debug');
  }
}
