// Stops a call at one of its waits, so that a test can change something meanwhile.

import type { Simulation } from '../../host/simulated/simulation.ts'

/** Makes the next call of an asynchronous method wait. Resolves, once it does, to the function that lets it go on. */
export async function holdNext(
  simulation: Simulation,
  object: object,
  method: string,
  begin: () => void,
): Promise<() => void> {
  const original = Reflect.get(object, method).bind(object)
  const gate = Promise.withResolvers<void>()
  let isHeld = false
  Reflect.set(object, method, async (...args: unknown[]) => {
    Reflect.deleteProperty(object, method)
    isHeld = true
    await gate.promise
    return original(...args)
  })
  begin()
  await simulation.runUntil(() => isHeld)
  return gate.resolve
}
