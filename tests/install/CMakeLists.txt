# Another project: it contains Keel (with -DKEEL=<source folder>), or asks an installed Keel for a part that does not exist.
cmake_minimum_required(VERSION 3.25)
project(other LANGUAGES CXX)

if(KEEL)
  add_subdirectory("${KEEL}" keel)
else()
  find_package(keel 0.2 REQUIRED COMPONENTS raft nonsense)
endif()
