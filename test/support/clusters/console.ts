import { expect } from "vitest";

/** Checks that a console serves its page, the files that the page names, and its cluster's topics. */
export async function expectConsoleServes(url: string | null): Promise<void> {
  const page = await (await fetch(`${url}/topics`)).text();
  const assets = page.match(/\/assets\/[^"]+/g) ?? [];
  expect(assets).toHaveLength(3);
  for (const path of [...assets, "/api/topics"]) {
    const response = await fetch(url + path);
    await response.arrayBuffer();
    expect([path, response.status]).toEqual([path, 200]);
  }
}
