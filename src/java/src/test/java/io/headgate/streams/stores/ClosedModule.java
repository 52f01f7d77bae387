package io.headgate.streams.stores;

import static java.lang.constant.ConstantDescs.INIT_NAME;
import static java.lang.constant.ConstantDescs.MTD_void;

import java.lang.classfile.ClassFile;
import java.lang.constant.ClassDesc;
import java.lang.module.Configuration;
import java.lang.module.ModuleDescriptor;
import java.lang.module.ModuleFinder;
import java.lang.module.ModuleReader;
import java.lang.module.ModuleReference;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** A named module that exports its package, but does not open it for reflection. */
final class ClosedModule extends ModuleReference implements ModuleFinder {
  private static final String NAME = "example";

  private ClosedModule() {
    super(ModuleDescriptor.newModule(NAME).exports(NAME).build(), null);
  }

  /** Returns an instance of a subclass in such a module, which has a private field. */
  static Object subclassOf(Class<?> parent) {
    byte[] file = classFile(NAME + ".Closed", parent, Object.class.getName());
    var loader =
        new ClassLoader(parent.getClassLoader()) {
          Class<?> define() {
            return defineClass(null, file, 0, file.length);
          }
        };
    ModuleLayer boot = ModuleLayer.boot();
    Configuration modules =
        boot.configuration().resolve(new ClosedModule(), ModuleFinder.of(), Set.of(NAME));
    ModuleLayer.Controller layer = ModuleLayer.defineModules(modules, List.of(boot), _ -> loader);
    layer.addReads(layer.layer().findModule(NAME).orElseThrow(), parent.getModule());
    return instantiate(loader.define());
  }

  /** Returns a public class with a private field, and a constructor without parameters. */
  static byte[] classFile(String name, Class<?> parent, String fieldType) {
    ClassDesc superclass = ClassDesc.of(parent.getName());
    return ClassFile.of()
        .build(
            ClassDesc.of(name),
            type ->
                type.withFlags(ClassFile.ACC_PUBLIC)
                    .withSuperclass(superclass)
                    .withField("inner", ClassDesc.of(fieldType), ClassFile.ACC_PRIVATE)
                    .withMethodBody(
                        INIT_NAME,
                        MTD_void,
                        ClassFile.ACC_PUBLIC,
                        code ->
                            code.aload(0)
                                .invokespecial(superclass, INIT_NAME, MTD_void)
                                .return_()));
  }

  static Object instantiate(Class<?> type) {
    try {
      return type.getConstructor().newInstance();
    } catch (ReflectiveOperationException e) {
      throw new AssertionError(e);
    }
  }

  @Override
  public Optional<ModuleReference> find(String name) {
    return name.equals(NAME) ? Optional.of(this) : Optional.empty();
  }

  @Override
  public Set<ModuleReference> findAll() {
    return Set.of(this);
  }

  @Override
  public ModuleReader open() {
    throw new UnsupportedOperationException("The class loader defines the only class itself.");
  }
}
