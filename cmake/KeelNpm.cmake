# Script: cmake -DNPM=... -DFROM=... -DTO=... -P KeelNpm.cmake
# Installs the packages of FROM/package-lock.json into TO.
file(COPY "${FROM}/package.json" "${FROM}/package-lock.json" DESTINATION "${TO}")
execute_process(COMMAND "${NPM}" ci --prefix "${TO}" --engine-strict --ignore-scripts --no-audit --no-fund --loglevel=error
                RESULT_VARIABLE status)
if(NOT status EQUAL 0)
  message(FATAL_ERROR "npm could not install the packages of ${FROM}/package-lock.json, which tests require. Check that "
                      "Node.js has version 26 or later, and that npm's registry is reachable (npm ping). To use another "
                      "registry or a proxy: npm config set registry URL, npm config set https-proxy URL. Then build again.")
endif()
file(TOUCH "${TO}/installed")
