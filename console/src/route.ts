// Keeps the current page in the fragment of the URL, such as `#/cql/shop/orders`.

import { useLayoutEffect, useState } from "preact/hooks";

export const link = (...route: string[]) => `#/${route.map(encodeURIComponent).join("/")}`;

function currentRoute(): string[] {
  try {
    return location.hash.split("/").slice(1).map(decodeURIComponent);
  } catch {
    return [];
  }
}

export function useRoute() {
  const [route, setRoute] = useState(currentRoute);
  useLayoutEffect(() => {
    const update = () => setRoute(currentRoute());
    addEventListener("hashchange", update);
    return () => removeEventListener("hashchange", update);
  }, []);
  return route;
}
