package io.headgate.streams;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.stream.Collectors;
import javassist.bytecode.ClassFile;
import javassist.bytecode.ConstPool;
import org.junit.jupiter.api.Test;

final class ConstantPoolTest {
  /** The JDK's classes have longs, doubles and floats, and the format of the running release. */
  @Test
  void findsTheSameNamesAsJavassist() throws IOException {
    for (Class<?> type :
        List.of(Drain.class, ConsumerRouter.class, Math.class, String.class, Collectors.class)) {
      byte[] file = classFile(type);
      ConstPool expected =
          new ClassFile(new DataInputStream(new ByteArrayInputStream(file))).getConstPool();
      List<String> classes = new ArrayList<>();
      List<String> references = new ArrayList<>();
      for (int i = 1; i < expected.getSize(); i++) {
        int tag = expected.getTag(i);
        if (tag == ConstPool.CONST_Class) {
          classes.add(expected.getClassInfo(i));
        } else if (tag >= ConstPool.CONST_Fieldref && tag <= ConstPool.CONST_InterfaceMethodref) {
          int member = expected.getMemberNameAndType(i);
          references.add(
              expected.getClassInfo(expected.getMemberClass(i))
                  + expected.getUtf8Info(expected.getNameAndTypeName(member))
                  + expected.getUtf8Info(expected.getNameAndTypeDescriptor(member)));
        }
      }
      ConstantPool pool = parse(file);
      assertEquals(classes, pool.classes);
      assertEquals(
          references,
          pool.references.stream()
              .map(reference -> reference.owner + reference.name + reference.descriptor)
              .collect(Collectors.toList()));
    }
  }

  @Test
  void rejectsAnotherKindOfFileAndAnUnknownTag() throws IOException {
    for (int offset : new int[] {0, 10}) {
      byte[] file = classFile(Tags.class);
      file[offset] = 21;
      assertThrows(IOException.class, () -> parse(file));
    }
  }

  @Test
  void throwsOnlyAnIoExceptionForADamagedFile() throws IOException {
    byte[] original = classFile(Requests.class);
    Random random = new Random(Long.getLong("seed", 1));
    int rejections = 0;
    for (int run = 0; run < 3_000; run++) {
      int length = run % 10 == 0 ? 1 + random.nextInt(original.length) : original.length;
      byte[] file = Arrays.copyOf(original, length);
      for (int changes = random.nextInt(4); changes >= 0; changes--) {
        // Small values are tags and valid indexes, which reach further than random bytes.
        file[random.nextInt(length)] = (byte) random.nextInt(random.nextBoolean() ? 22 : 256);
      }
      try {
        for (ConstantPool.Reference reference : parse(file).references) {
          assertEquals(3, List.of(reference.owner, reference.name, reference.descriptor).size());
        }
      } catch (IOException expected) {
        rejections++;
      }
    }
    assertTrue(rejections > 300 && rejections < 2_700, rejections + " rejections");
  }

  private static ConstantPool parse(byte[] file) throws IOException {
    return new ConstantPool(new ByteArrayInputStream(file));
  }

  private static byte[] classFile(Class<?> type) throws IOException {
    try (InputStream file = type.getResourceAsStream(type.getSimpleName() + ".class")) {
      return file.readAllBytes();
    }
  }
}
