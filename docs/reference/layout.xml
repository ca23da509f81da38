<doxygenlayout version="1.0">
  <class>
    <includes visible="yes"/>
    <detaileddescription title="Description"/>
    <memberdecl>
      <nestedclasses visible="yes" title=""/>
      <publictypes title=""/>
      <publicattributes title=""/>
      <publicstaticattributes title=""/>
      <membergroups visible="yes"/>
      <publicmethods title=""/>
      <publicstaticmethods title=""/>
      <friends title=""/>
    </memberdecl>
    <memberdef>
      <enums title=""/>
      <constructors title=""/>
      <functions title=""/>
      <related title=""/>
    </memberdef>
    <allmemberslink visible="yes"/>
  </class>
  <file>
    <detaileddescription title="Description"/>
    <sourcelink visible="yes"/>
    <memberdecl>
      <classes visible="yes" title=""/>
      <typedefs title=""/>
      <enums title=""/>
      <functions title=""/>
      <variables title=""/>
    </memberdecl>
    <memberdef>
      <typedefs title=""/>
      <enums title=""/>
      <functions title=""/>
      <variables title=""/>
    </memberdef>
  </file>
</doxygenlayout>
