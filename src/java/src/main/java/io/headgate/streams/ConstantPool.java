package io.headgate.streams;

import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayList;
import java.util.List;

/**
 * The classes, fields and methods that a class file names. The format is that of section 4.4 of the
 * Java Virtual Machine Specification, for which the JDK has no public reader before Java 24.
 */
final class ConstantPool {
  private static final int MAGIC = 0xCAFEBABE;
  private static final int UTF8 = 1;
  private static final int LONG = 5;
  private static final int DOUBLE = 6;
  private static final int CLASS = 7;
  private static final int FIELD = 9;
  private static final int METHOD = 10;
  private static final int INTERFACE_METHOD = 11;
  private static final int NAME_AND_TYPE = 12;

  /** By tag, the size in bytes of an entry other than a text. An unknown tag has the size 0. */
  private static final int[] SIZES = {
    0, 0, 0, 4, 4, 8, 8, 2, 2, 4, 4, 4, 4, 0, 0, 3, 2, 4, 4, 2, 2
  };

  /** A reference to a field, a method or a constructor. */
  static final class Reference {
    /** The class, named as for {@link Class#forName}. */
    final String owner;

    final String name;

    /** The type, such as {@code J} for a field or {@code (J)V} for a method. */
    final String descriptor;

    private Reference(String owner, String name, String descriptor) {
      this.owner = owner;
      this.name = name;
      this.descriptor = descriptor;
    }
  }

  /** The classes, named as for {@link Class#forName}. */
  final List<String> classes = new ArrayList<>();

  final List<Reference> references = new ArrayList<>();

  private final int[] tags;
  private final String[] texts;

  /** The last four bytes of each entry other than a text, which hold up to two indexes. */
  private final int[] values;

  /** Throws an {@code IOException} for anything but a well-formed pool. */
  ConstantPool(InputStream classFile) throws IOException {
    DataInputStream input = new DataInputStream(classFile);
    if (input.readInt() != MAGIC) {
      throw new IOException("The file is not a class file.");
    }
    input.readInt(); // Any version is accepted, because a new kind of entry has a new tag.
    tags = new int[input.readUnsignedShort()];
    texts = new String[tags.length];
    values = new int[tags.length];
    // A long or a double takes two indexes.
    for (int i = 1; i < tags.length; i += tags[i] == LONG || tags[i] == DOUBLE ? 2 : 1) {
      readEntry(input, i);
    }
    for (int i = 1; i < tags.length; i++) {
      collect(i);
    }
  }

  private void readEntry(DataInputStream input, int index) throws IOException {
    int tag = input.readUnsignedByte();
    tags[index] = tag;
    if (tag == UTF8) {
      texts[index] = input.readUTF();
      return;
    }
    if (tag >= SIZES.length || SIZES[tag] == 0) {
      throw new IOException("Constant " + index + " has the unknown tag " + tag + ".");
    }
    for (int i = 0; i < SIZES[tag]; i++) {
      values[index] = values[index] << 8 | input.readUnsignedByte();
    }
  }

  private void collect(int index) throws IOException {
    int tag = tags[index];
    if (tag == CLASS) {
      classes.add(className(index));
    } else if (tag == FIELD || tag == METHOD || tag == INTERFACE_METHOD) {
      int nameAndType = values[checked(values[index] & 0xFFFF, NAME_AND_TYPE)];
      references.add(
          new Reference(
              className(values[index] >>> 16),
              text(nameAndType >>> 16),
              text(nameAndType & 0xFFFF)));
    }
  }

  private String className(int index) throws IOException {
    return text(values[checked(index, CLASS)]).replace('/', '.');
  }

  private String text(int index) throws IOException {
    return texts[checked(index, UTF8)];
  }

  private int checked(int index, int tag) throws IOException {
    if (index >= tags.length || tags[index] != tag) {
      throw new IOException("Constant " + index + " does not have the tag " + tag + ".");
    }
    return index;
  }
}
