def test_a_failed_test_shows_the_logs_and_the_next_starts_clean(pytester):
    pytester.makepyfile("""
        import pytest

        @pytest.fixture(scope="session")
        def odradek_options():
            return {"nodes": 1, "topics": ["orders"]}

        def test_fails(request):
            odradek_cluster = request.getfixturevalue("odradek_cluster")
            odradek_cluster.produce("orders", "left over")
            odradek_cluster.kill(1)
            odradek_cluster.close()
            assert False

        def test_passes(odradek_cluster):
            assert odradek_cluster.consume("orders") == []
    """)
    pytester.makepyfile(
        test_secure="""
        import pytest

        @pytest.fixture(scope="session")
        def odradek_options():
            return {"secure": True}

        def test_is_refused(odradek_cluster):
            pass
        """
    )
    result = pytester.runpytest_subprocess("-n", "1", "-W", "error")
    result.assert_outcomes(failed=1, passed=1, errors=1)
    result.stdout.fnmatch_lines(["*other odradek_options*"])
    result.stdout.fnmatch_lines(["*Odradek node logs call*", "node 1 *"])


def test_a_run_without_a_cluster_loads_only_the_plugin(pytester):
    pytester.makepyfile("""
        import sys

        def test_modules():
            assert [name for name in sys.modules if "odradek" in name] == ["pytest_odradek"]
    """)
    pytester.runpytest_subprocess().assert_outcomes(passed=1)
